{{- range $name, $listener := include "raftsman.listeners" $ | fromJson }}
{{- if $listener.service }}
{{- range $ordinal := until (int $.Values.replicas) }}
{{- include "raftsman.resource" (list $ "listenerService" (list $ $name $ordinal)) }}
{{- end }}
{{- end }}
{{- end }}

{{/* The listeners as JSON, without those that --set listeners.NAME=null has removed. */}}
{{- define "raftsman.listeners" -}}
{{- $kept := dict }}
{{- range $name, $listener := .Values.listeners }}{{ with $listener }}{{ $_ := set $kept $name . }}{{ end }}{{ end }}
{{- toJson $kept }}
{{- end }}

{{/* The Service that leads to one pod's listener. Takes (list $ NAME ORDINAL). */}}
{{- define "raftsman.listenerService" -}}
{{- $ := first . }}
{{- $name := index . 1 }}
{{- $listener := get $.Values.listeners $name }}
{{- $service := $listener.service }}
{{- $pod := print (include "raftsman.name" $) "-" (last .) -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-{{ $name }}
  annotations: {{ $service.annotations | default dict | toJson | replace "{pod}" $pod }}
spec:
  type: {{ $service.type }}
  externalTrafficPolicy: {{ $service.externalTrafficPolicy | default "Cluster" }}
  publishNotReadyAddresses: true # a node can lead partitions before its pod is ready, and redirects clients while it stops
  selector: {statefulset.kubernetes.io/pod-name: {{ quote $pod }}}
  ports:
    - name: {{ quote $name }}
      port: {{ $listener.port }}
      {{- if eq $service.type "NodePort" }}
      nodePort: {{ add $service.firstNodePort (last .) }}
      {{- end }}
{{- end }}

{{/* The arguments for the listeners. They must not depend on the number of pods. */}}
{{- define "raftsman.listenerArguments" -}}
{{- range $name, $listener := include "raftsman.listeners" $ | fromJson }}
{{- $host := print "$(POD_NAME)." (include "raftsman.podDomain" $) }}
{{- $port := $listener.port }}
{{- with $listener.service }}
{{- $host = .host | default "$(HOST_IP)" | replace "{pod}" "$(POD_NAME)" }}
{{- if eq .type "NodePort" }}{{ $port = print .firstNodePort "+ordinal" }}{{ end }}
{{- end }}
{{- $flag := print "--kafka-listener=" $name "=0.0.0.0:" $listener.port ",advertise=" $host ":" $port }}
{{- with $listener.security }}{{ $flag = print $flag ",security=" . }}{{ end }}
{{- with $listener.mechanisms }}{{ $flag = print $flag ",mechanisms=" (join "," .) }}{{ end }}
- {{ quote $flag }}
{{- end }}
{{- end }}

{{/* The ports of the listeners for clients inside Kubernetes, for a Service. */}}
{{- define "raftsman.listenerPorts" -}}
{{- range $name, $listener := include "raftsman.listeners" $ | fromJson }}
{{- if not $listener.service }}
    - {name: {{ quote $name }}, port: {{ $listener.port }}}
{{- end }}
{{- end }}
{{- end }}
