# Only the unit `network` has this certificate. It asks its own clients for the site's password.
tls_server_config:
  cert_file: ../keys/own.pem
  key_file: ../keys/own.pem
  client_auth_type: RequireAndVerifyClientCert
  client_ca_file: ../keys/ca.pem
