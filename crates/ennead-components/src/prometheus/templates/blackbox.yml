# Written by ennead. Checks whether users reach a load balancer. Other alerts cover the applications.
modules:
  entry:
    prober: http
    timeout: 4s
    http:
      preferred_ip_protocol: ip4
      follow_redirects: false
      # The probe connects to an address, which the certificate does not name. Other alerts cover expiring certificates.
      tls_config: { insecure_skip_verify: true }
