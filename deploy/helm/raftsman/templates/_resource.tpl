{{/*
Prints a resource with its namespace, the common labels and the user's patch.
Takes (list $ KEY [ARGUMENT]). The template "raftsman.KEY" renders the resource from ARGUMENT, or
else from $, and .Values.patches.KEY is its patch.
*/}}
{{- define "raftsman.resource" -}}
{{- $ := first . }}
{{- $key := index . 1 }}
{{- $resource := include (print "raftsman." $key) (ternary (last .) $ (eq (len .) 3)) | fromYaml }}
{{- with $resource.Error }}{{ fail (printf "%s is not valid YAML: %s" $key .) }}{{ end }}
{{- $common := dict "labels" (dict
  "app.kubernetes.io/name" "raftsman"
  "app.kubernetes.io/instance" $.Release.Name
  "app.kubernetes.io/managed-by" $.Release.Service
  "helm.sh/chart" (print $.Chart.Name "-" $.Chart.Version | replace "+" "_")) }}
{{- if not (hasPrefix "Cluster" $resource.kind) }}{{ $_ := set $common "namespace" $.Release.Namespace }}{{ end }}
{{- include "raftsman.merge" (list $resource.metadata $common) }}
{{- include "raftsman.merge" (list $resource (dig $key dict ($.Values.patches | default dict))) }}
---
{{ toYaml $resource }}
{{- end }}

{{/* Merges one map into another in place, as values.yaml describes for patches. Takes (list TARGET PATCH). */}}
{{- define "raftsman.merge" -}}
{{- $target := first . }}
{{- range $key, $new := last . }}
  {{- $old := get $target $key }}
  {{- $byName := and (kindIs "slice" $old) (kindIs "slice" $new) (not (empty $new)) }}
  {{- if $byName }}
    {{- range concat $old $new }}{{ $byName = and $byName (kindIs "map" .) (hasKey . "name") }}{{ end }}
  {{- end }}
  {{- if and (kindIs "map" $old) (kindIs "map" $new) }}
    {{- include "raftsman.merge" (list $old $new) }}
  {{- else if $byName }}
    {{- range $item := $new }}
      {{- $match := dict }}
      {{- range $old }}{{ if eq .name $item.name }}{{ $match = . }}{{ end }}{{ end }}
      {{- if $match }}{{ include "raftsman.merge" (list $match $item) }}{{ else }}{{ $old = append $old $item }}{{ end }}
    {{- end }}
    {{- $_ := set $target $key $old }}
  {{- else }}
    {{- $_ := set $target $key $new }}
  {{- end }}
{{- end }}
{{- end }}
