{{- /* Rules between values. They are here and not in the schema, so that the error can give the remedy. */}}
{{- with .Values }}
{{- if and .gateway.enabled (not .gateway.host) }}
{{- fail "gateway.host is empty: set it to the name or address that clients connect to" }}
{{- end }}
{{- if and .gateway.enabled .tls.existingSecret (not .gateway.tlsSecret) }}
{{- fail "with tls.existingSecret the cluster issues no certificates: set gateway.tlsSecret" }}
{{- end }}
{{- if and (not .etcd.endpoints) (or .etcd.caSecret .etcd.clientCertSecret .etcd.user .etcd.insecure) }}
{{- fail "the values under etcd are for your own etcd: set etcd.endpoints, or remove them" }}
{{- end }}
{{- if ne (empty .etcd.user) (empty .etcd.passwordSecret) }}
{{- fail "set etcd.user and etcd.passwordSecret together" }}
{{- end }}
{{- $hasEtcdLogin := or .etcd.clientCertSecret .etcd.user (pick (.config | default dict) "etcd-cert" "etcd-user") }}
{{- if and .etcd.endpoints (not $hasEtcdLogin) (not .etcd.insecure) }}
{{- fail "an etcd that takes no certificate or login lets anybody grant any right: set etcd.clientCertSecret or etcd.user, or accept that with etcd.insecure=true" }}
{{- end }}
{{- if and .prometheus.podMonitor.enabled (not .prometheus.podMonitor.loginSecret) (not .prometheus.enabled) }}
{{- fail "the PodMonitor scrapes without a login: set prometheus.podMonitor.loginSecret, or also set prometheus.enabled" }}
{{- end }}
{{- if and .racks.enabled (or (.config).rack (.config).config) }}
{{- fail "config.rack and config.config would override racks.enabled: remove them" }}
{{- end }}
{{- if and (.mirrors).credentialsSecret (hasKey (.config | default dict) "mirror-credentials-dir") }}
{{- fail "config.mirror-credentials-dir conflicts with mirrors.credentialsSecret: remove one of them" }}
{{- end }}
{{- with .tieredStorage }}
{{- if or .azureAuth (hasPrefix "azure://" (.url | default "")) }}
{{- if not (and .azureAuth (hasPrefix "azure://" (.url | default ""))) }}
{{- fail "set tieredStorage.azureAuth and a tieredStorage.url of azure://ACCOUNT/CONTAINER/PREFIX together" }}
{{- else if or .region .addressing .sse .sseKey .caSecret }}
{{- fail "tieredStorage.region, addressing, sse, sseKey and caSecret are for S3: remove them" }}
{{- else if eq (has .azureAuth (list "key" "sas")) (empty .existingSecret) }}
{{- fail "tieredStorage.existingSecret is for the azureAuth key and sas, which need it" }}
{{- end }}
{{- else if and (not (hasPrefix "s3://" (.url | default ""))) (or .endpoint .region .addressing .sse .sseKey .existingSecret .serviceAccountAnnotations .caSecret) }}
{{- fail "the values under tieredStorage are for a bucket: set tieredStorage.url to s3://BUCKET/PREFIX, or remove them" }}
{{- end }}
{{- end }}
{{- $ports := list 2379 2380 7070 8080 9092 }}
{{- $nodePorts := list }}
{{- range $name, $listener := include "raftsman.listeners" $ | fromJson }}
{{- if has $name (list "default" "kafka" "https" "peer" "etcd-client" "etcd-peer") | or (has (int .port) $ports) }}
{{- fail (printf "listeners.%s: the chart or another listener has this name or port: choose another" $name) }}
{{- end }}
{{- $ports = append $ports (int .port) }}
{{- if and .mechanisms (eq (.security | default "tls") "tls") }}
{{- fail (printf "listeners.%s: every mechanism is offered over TLS: remove mechanisms, or set security" $name) }}
{{- end }}
{{- with .service }}
{{- if eq (eq .type "NodePort") (empty .firstNodePort) }}
{{- fail (printf "listeners.%s.service: firstNodePort is for the type NodePort, which needs it" $name) }}
{{- else if and (eq .type "LoadBalancer") (not (contains "{pod}" (.host | default ""))) }}
{{- fail (printf "listeners.%s.service.host: each pod needs a name of its own, such as {pod}.kafka.example.com" $name) }}
{{- end }}
{{- with .firstNodePort }}
{{- range untilStep (int .) (add . $.Values.replicas | int) 1 }}
{{- if has . $nodePorts }}
{{- fail (printf "listeners.%s.service.firstNodePort: each pod takes a port, and another listener has %d: move them further apart" $name .) }}
{{- end }}
{{- $nodePorts = append $nodePorts . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- range (.apply).users }}
{{- if has .name (list "admin" "User:admin") | and (gt (len .) 1) }}
{{- fail "apply.users: the chart logs in as admin, so give that user no password here: see docs/operations/kubernetes.md" }}
{{- end }}
{{- if or (omit . "name" "password-file") (not (regexMatch "^[a-z0-9][a-z0-9.-]*/[\\w.-]+$" (toString (dig "password-file" "a/a" .)))) }}
{{- fail (printf "apply.users: give %v only a name and password-file: SECRET/KEY, which names a Secret and its key" .name) }}
{{- end }}
{{- end }}

{{- $reserved := list "addr" "admin-password-file" "advertise" "bootstrap" "cluster" "data-dir" "data-dir-shared" "discover"
  "etcd-endpoints" "gateway-secret-file" "http-addr" "http-advertise" "insecure-etcd" "join" "join-secret-file" "join-token"
  "join-token-file" "kafka-addr" "kafka-advertise" "node-id" "node-ordinal" "peer-addr" "peer-advertise"
  "s3-addressing" "s3-endpoint" "s3-region" "s3-sse" "s3-sse-key"
  "secure" "seeds" "tiered-storage" "tls-ca" "tls-cert" "tls-key" "wal-dir" }}
{{- range $where, $flags := dict "config" .config "gateway.config" .gateway.config }}
{{- range $flag, $_ := $flags }}
{{- if has $flag $reserved }}
{{- fail (printf "%s.%s: the chart controls this flag: remove it, and see `helm show values` for what you can set" $where $flag) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
