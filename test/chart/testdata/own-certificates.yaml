existingSecret: credentials
tls: {existingSecret: certificates}
gateway: {enabled: true, host: 192.0.2.1, tlsSecret: gateway-certificate}
prometheus: {enabled: true, podMonitor: {enabled: true}}
