{{- /* Argo CD also runs this hook before the installation, so it mounts none of the chart's ConfigMaps. */}}
{{- include "raftsman.hook" (dict "root" . "key" "resizeJob" "command" "resize"
  "events" "pre-upgrade,pre-rollback" "weight" "2" "reports" true
  "rule" (printf `{apiGroups: [apps], resources: [statefulsets], resourceNames: [%s], verbs: [get]}` (include "raftsman.name" .))) }}

{{- define "raftsman.resizeJob" -}}
{{- include "raftsman.jobHead" . }}
            - {{ include "raftsman.name" .root }}
            - {{ quote .root.Values.replicas }}
{{- include "raftsman.jobAsAdmin" . }}
{{- end }}
