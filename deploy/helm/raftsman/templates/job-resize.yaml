{{- /* Argo CD also runs this hook before the installation, so it mounts none of the chart's ConfigMaps. */}}
{{- include "raftsman.hook" (dict "root" . "key" "resizeJob" "command" "resize"
  "events" "pre-upgrade,pre-rollback" "weight" "2"
  "rule" (printf `{apiGroups: [apps], resources: [statefulsets], resourceNames: [%s], verbs: [get]}` (include "raftsman.name" .))) }}

{{- define "raftsman.resizeJob" -}}
{{- $ownCertificates := .root.Values.tls.existingSecret }}
{{- $secret := include "raftsman.secretName" .root }}
{{- include "raftsman.jobHead" . }}
            - {{ include "raftsman.name" .root }}
            - {{ quote .root.Values.replicas }}
            - --nodes={{ include "raftsman.seeds" .root }}
            - --admin-password-file=/etc/raftsman/admin-password
            {{- if $ownCertificates }}
            - --tls-ca=/etc/raftsman/ca.crt
            {{- else }}
            - --join-secret-file=/etc/raftsman/join-secret
            {{- end }}
          volumeMounts:
            - {name: files, mountPath: /etc/raftsman, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: files
          projected:
            sources:
              - {{ include "raftsman.secretFiles" (list $secret "" "admin-password") }}
              {{- if $ownCertificates }}
              - {{ include "raftsman.secretFiles" (list $ownCertificates "" "ca.crt") }}
              {{- else }}
              - {{ include "raftsman.secretFiles" (list $secret "" "join-secret") }}
              {{- end }}
{{- end }}
