# Written by ennead.
tls_server_config:
  cert_file: {{ certificate.cert_path() }}
  key_file: {{ certificate.key_path() }}
  client_ca_file: {{ ca }}
  client_auth_type: RequireAndVerifyClientCert
  client_allowed_sans: [{{ clients }}]
{%- if is_client %}
tls_client_config:
  ca_file: {{ ca }}
  cert_file: {{ certificate.cert_path() }}
  key_file: {{ certificate.key_path() }}
{%- endif %}
