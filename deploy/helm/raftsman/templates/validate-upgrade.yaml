{{- /* Rules between the values and what is running. `helm template` finds nothing running. */}}
{{- if .Release.IsUpgrade }}
{{- $name := include "raftsman.name" . }}
{{- $selector := include "raftsman.selector" (list . "node") | fromJson }}

{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- if and (deepEqual .spec.selector.matchLabels $selector) (ne .metadata.name $name) }}
{{- fail (printf "these values would replace the StatefulSet %s with an empty cluster named %s: set fullnameOverride=%[1]s" .metadata.name $name) }}
{{- end }}
{{- end }}

{{- if eq .Values.antiAffinity "required" }}
{{- $podOn := dict }}
{{- range $ordinal := until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" $name $ordinal }}
{{- with lookup "v1" "Pod" $.Release.Namespace $pod | dig "spec" "nodeName" "" }}
{{- if hasKey $podOn . }}
{{- fail (printf "the pods %s and %s share the host %s, where only one could start again: move one to another host first, or set antiAffinity=preferred to accept that one host can take several copies of a record with it (docs/operations/kubernetes.md#hosts)" (get $podOn .) $pod .) }}
{{- end }}
{{- $_ := set $podOn . $pod }}
{{- end }}
{{- end }}
{{- end }}

{{- if and .Values.acceptLoss .Values.apply }}
{{- $accepted := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-apply") | dig "metadata" "annotations" "raftsman/loss-accepted-for" "" }}
{{- if and $accepted (ne $accepted (include "raftsman.applyDigest" .)) }}
{{- fail "acceptLoss is left from an earlier upgrade, and apply has changed since: upgrade with acceptLoss=false, which reports what this change would delete" }}
{{- end }}
{{- end }}
{{- end }}
