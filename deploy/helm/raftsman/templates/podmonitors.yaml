{{- if .Values.prometheus.podMonitor.enabled }}
{{- include "raftsman.resource" (list . "podMonitor") }}
{{- if .Values.gateway.enabled }}
{{- include "raftsman.resource" (list . "gatewayPodMonitor") }}
{{- end }}
{{- end }}

{{- define "raftsman.podMonitor" -}}
{{ include "raftsman.monitor" (list . "node" (include "raftsman.serviceHost" .)) }}
{{- end }}

{{- define "raftsman.gatewayPodMonitor" -}}
{{ include "raftsman.monitor" (list . "gateway" .Values.gateway.host) }}
{{- end }}

{{- /* Takes (list $ COMPONENT HOST), where HOST is a name in the certificate of each pod. */}}
{{- define "raftsman.monitor" -}}
{{- $ := first . }}
{{- $component := index . 1 }}
{{- $name := include "raftsman.name" $ -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}-{{ $component }}
  labels: {{ toJson $.Values.prometheus.podMonitor.labels }}
spec:
  selector: {matchLabels: {{ include "raftsman.selector" (list $ $component) }}}
  podMetricsEndpoints:
    - port: https
      scheme: https
      {{- with $.Values.prometheus.podMonitor.loginSecret }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
      tlsConfig:
        serverName: {{ last . | quote }}
        {{- with $.Values.tls.existingSecret }}
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
        {{- else }}
        ca: {configMap: {name: {{ $name }}-ca, key: ca.crt}}
        {{- end }}
      relabelings:
        # The alerts expect one job for each cluster, whose name starts with "raftsman".
        - {action: replace, targetLabel: job, replacement: raftsman/{{ $.Release.Namespace }}/{{ $name }}-{{ $component }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
