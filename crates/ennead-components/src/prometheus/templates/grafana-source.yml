# Written by ennead.
apiVersion: 1
datasources:
  - name: Prometheus
    type: prometheus
    uid: prometheus
    access: proxy
    url: https://{{ address }}:{{ port }}
    isDefault: true
    jsonData: { httpMethod: POST, timeInterval: 15s, tlsAuth: true, tlsAuthWithCACert: true }
    secureJsonData:
      tlsCACert: $__file{ {{- CA_PATH -}} }
      tlsClientCert: $__file{ {{- certificate.cert_path() -}} }
      tlsClientKey: $__file{ {{- certificate.key_path() -}} }
