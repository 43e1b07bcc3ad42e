# Written by ennead. Metrics are for Prometheus only.
tls_server_config:
  cert_file: {{ certificate.cert_path() }}
  key_file: {{ certificate.key_path() }}
  client_ca_file: {{ ca }}
  client_auth_type: RequireAndVerifyClientCert
  client_allowed_sans: [{{ clients }}]
