{{- include "raftsman.resource" (list . "configMap") }}

{{- define "raftsman.configMap" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "raftsman.name" . }}
data:
  # These two depend on the number of nodes. In a pod template, they would restart the pods.
  seeds: {{ include "raftsman.seeds" . }}
  nodes: {{ include "raftsman.httpAddresses" (list . .Values.replicas) }}
  # For commands that `kubectl exec` runs in a node's pod. They also work while no pod is ready.
  node-profile.yaml: |
    http: {{ include "raftsman.seeds" . }}
    brokers: {{ include "raftsman.seeds" . | replace ":8080" ":9092" }}
    ca: {{ if .Values.tls.existingSecret }}/etc/raftsman-tls/ca.crt{{ else }}/var/lib/raftsman/data/security/ca.pem{{ end }}
    user: admin
    password-file: admin-password
  # For other pods, which mount it beside ca.crt and admin-password.
  profile.yaml: |
    http: {{ include "raftsman.serviceHost" . }}:8080
    brokers: {{ include "raftsman.serviceHost" . }}:9092
    ca: ca.crt
    user: admin
    password-file: admin-password
{{- end }}
