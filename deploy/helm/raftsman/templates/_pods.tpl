{{/* The fields that every pod has. */}}
{{- define "raftsman.podDefaults" -}}
enableServiceLinks: false # their RAFTSMAN_* variables would be read as settings
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The fields that every container has. */}}
{{- define "raftsman.containerDefaults" -}}
image: "{{ .Values.image.repository }}:{{ include "raftsman.text" .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The fields of a container that runs one short command. */}}
{{- define "raftsman.commandDefaults" -}}
{{ include "raftsman.containerDefaults" . }}
resources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {memory: 256Mi}
{{- end }}

{{/* Prints a scalar. Helm alone would print 1000000 as 1e+06. */}}
{{- define "raftsman.text" -}}
{{ ternary . (toJson .) (kindIs "string" .) }}
{{- end }}

{{/* Turns a map of flags into container arguments. A list repeats its flag. */}}
{{- define "raftsman.flags" -}}
{{- range $flag, $value := . }}
{{- range ternary $value (list $value) (kindIs "slice" $value) }}
- {{ printf "--%s=%s" $flag (include "raftsman.text" .) | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* A source of a projected volume, with only some keys of a Secret. Takes (list SECRET DIRECTORY KEY...). */}}
{{- define "raftsman.secretFiles" -}}
{{- $items := list }}
{{- range slice . 2 }}{{ $items = append $items (dict "key" . "path" (print (index $ 1) .)) }}{{ end }}
{{- dict "secret" (dict "name" (first .) "items" $items) | toJson }}
{{- end }}

{{- define "raftsman.scrapeAnnotations" -}}
{prometheus.io/scrape: "true", prometheus.io/scheme: https, prometheus.io/port: "8080"}
{{- end }}
