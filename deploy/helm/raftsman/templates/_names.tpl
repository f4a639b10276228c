{{/* The prefix of all names: a DNS label of at most 40 characters, which leaves room for suffixes. */}}
{{- define "raftsman.name" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-raftsman") (contains "raftsman" .Release.Name) }}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride }}
{{- else if regexMatch "^[a-z][a-z0-9-]{0,39}$" $name }}
{{- $name }}
{{- else }}
{{- printf "raftsman-%s-%s" (.Release.Name | replace "." "-" | trunc 24) (sha256sum .Release.Name | trunc 6) }}
{{- end }}
{{- end }}

{{- define "raftsman.secretName" -}}
{{ .Values.existingSecret | default (include "raftsman.name" .) }}
{{- end }}

{{- define "raftsman.serviceHost" -}}
{{ include "raftsman.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "raftsman.podDomain" -}}
{{ include "raftsman.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Every DNS name of a Service. Takes (list $ SUFFIX). */}}
{{- define "raftsman.serviceNames" -}}
{{- $ := first . }}
{{- $name := print (include "raftsman.name" $) (last .) }}
{{- $qualified := print $name "." $.Release.Namespace }}
{{- $name }},{{ $qualified }},{{ $qualified }}.svc,{{ $qualified }}.svc.{{ $.Values.clusterDomain }}
{{- end }}

{{/* The HTTP addresses of the first pods. Takes (list $ COUNT). */}}
{{- define "raftsman.httpAddresses" -}}
{{- $ := first . }}
{{- range $i := until (int (last .)) }}
{{- if $i }},{{ end }}{{ include "raftsman.name" $ }}-{{ $i }}.{{ include "raftsman.podDomain" $ }}:8080
{{- end }}
{{- end }}

{{- define "raftsman.seeds" -}}
{{ include "raftsman.httpAddresses" (list . (min 3 .Values.replicas)) }}
{{- end }}

{{/* The labels of a component's pods. Selectors are immutable, so never change these. Takes (list $ COMPONENT). */}}
{{- define "raftsman.selector" -}}
{{ dict "app.kubernetes.io/name" "raftsman" "app.kubernetes.io/instance" (first .).Release.Name "app.kubernetes.io/component" (last .) | toJson }}
{{- end }}
