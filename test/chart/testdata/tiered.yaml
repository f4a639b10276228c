tieredStorage:
  url: s3://history/raftsman
  endpoint: https://127.0.0.1:9000
  region: north
  addressing: path
  sse: aws:kms
  sseKey: alias/history
  existingSecret: bucket-keys
  caSecret: bucket-ca
  serviceAccountAnnotations: {eks.amazonaws.com/role-arn: bucket-role}
