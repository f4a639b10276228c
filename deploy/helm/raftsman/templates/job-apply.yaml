{{- /* A rollback applies nothing, because an earlier retention could delete records. */}}
{{- if .Values.apply }}
{{- include "raftsman.resource" (list . "applyConfigMap") }}
{{- include "raftsman.hook" (dict "root" . "key" "applyJob" "command" "apply" "events" "post-install,post-upgrade" "weight" "2" "reports" true) }}
{{- end }}

{{- define "raftsman.applyConfigMap" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "raftsman.name" . }}-apply
  {{- if .Values.acceptLoss }}
  annotations:
    raftsman/loss-accepted-for: {{ include "raftsman.applyDigest" . | quote }} # --reuse-values must not extend it to other changes
  {{- end }}
data:
  cluster.yaml: {{ toYaml .Values.apply | toJson }}
{{- end }}

{{- define "raftsman.applyDigest" -}}
{{ list .Values.apply (empty .Values.applyPrune) | toJson | sha256sum }}
{{- end }}

{{- define "raftsman.applyJob" -}}
{{ include "raftsman.jobHead" . }}
            - /etc/raftsman/apply/cluster.yaml
            - --prune={{ not (empty .root.Values.applyPrune) }}
            {{- if .root.Values.acceptLoss }}
            - --accept-loss
            {{- end }}
            - --new-cluster={{ .root.Release.IsInstall }}
{{- include "raftsman.jobAsAdmin" . }}
              - configMap: {name: {{ .name }}, items: [{key: cluster.yaml, path: apply/cluster.yaml}]}
              {{- $files := list }}
              {{- range .root.Values.apply.users }}{{ $files = append $files (get . "password-file") }}{{ end }}
              {{- range $files | compact | uniq }}
              - {{ include "raftsman.secretFiles" (list (dir .) (print "apply/" (dir .) "/") (base .)) }}
              {{- end }}
{{- end }}
