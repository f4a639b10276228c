{{- include "raftsman.resource" (list . "testPod") }}

{{- define "raftsman.testPod" -}}
{{- $name := include "raftsman.name" . -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  labels: {{ include "raftsman.selector" (list . "test") }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation # `helm test --logs` needs the finished pod
spec:
  {{- include "raftsman.podDefaults" . | nindent 2 }}
  restartPolicy: Never
  automountServiceAccountToken: false
  containers:
    - name: raftsman
      {{- include "raftsman.commandDefaults" . | nindent 6 }}
      args: [cluster, check, --nodes=$(NODES), --timeout=4m, --profile-file=/etc/raftsman/profile.yaml]
      env:
        - {name: NODES, valueFrom: {configMapKeyRef: {name: {{ $name }}, key: nodes}}}
      volumeMounts:
        - {name: files, mountPath: /etc/raftsman, readOnly: true}
  volumes:
    - name: files
      projected:
        sources:
          - configMap: {name: {{ $name }}, items: [{key: profile.yaml, path: profile.yaml}]}
          - {{ include "raftsman.secretFiles" (list (include "raftsman.secretName" .) "" "admin-password") }}
          {{- with .Values.tls.existingSecret }}
          - {{ include "raftsman.secretFiles" (list . "" "ca.crt") }}
          {{- else }}
          # Naming the key makes the pod wait until the CA is published.
          - configMap: {name: {{ $name }}-ca, items: [{key: ca.crt, path: ca.crt}]}
          {{- end }}
{{- end }}
