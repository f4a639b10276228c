gateway:
  enabled: true
  host: kafka.example.com
  port: 30092
  exposeHTTP: true
  service: {type: NodePort}
  config: {kafka-max-connections: 500}
prometheus:
  enabled: true
  podMonitor: {enabled: true, labels: {release: monitoring}}
