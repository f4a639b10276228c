mirrors:
  credentialsSecret: source-logins
