tieredStorage:
  url: s3://history/raftsman
  endpoint: https://127.0.0.1:9000
  region: north
  existingSecret: bucket-keys
  caSecret: bucket-ca
  serviceAccountAnnotations: {eks.amazonaws.com/role-arn: bucket-role}
