{{- /* An init container reads the label of its Kubernetes node. Only that container gets a token. */}}
{{- if .Values.racks.enabled }}
{{- include "raftsman.resource" (list . "clusterRole") }}
{{- include "raftsman.resource" (list . "clusterRoleBinding") }}
{{- end }}

{{- define "raftsman.rackRoleName" -}}
{{ include "raftsman.name" . }}:{{ .Release.Namespace }}:rack
{{- end }}

{{- define "raftsman.clusterRole" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "raftsman.rackRoleName" . }}
rules: [{apiGroups: [""], resources: [nodes], verbs: [get]}]
{{- end }}

{{- define "raftsman.clusterRoleBinding" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "raftsman.rackRoleName" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "raftsman.rackRoleName" . | quote }}}
subjects: [{kind: ServiceAccount, name: {{ include "raftsman.name" . }}, namespace: {{ quote .Release.Namespace }}}]
{{- end }}

{{- define "raftsman.rackContainer" -}}
- name: rack
  {{- include "raftsman.commandDefaults" . | nindent 2 }}
  args: [kubernetes, write-rack, $(NODE_NAME), {{ quote .Values.racks.nodeLabel }}, /tmp/rack.yaml]
  env:
    - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
  volumeMounts:
    - {name: tmp, mountPath: /tmp}
    - {name: service-account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
{{- end }}

{{- define "raftsman.rackVolume" -}}
- name: service-account
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt}
      - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
{{- end }}
