# Data sources for the PostgreSQL port of a router on Grafana's host.
# Copy this file to /etc/grafana/provisioning/datasources/firebreak.yml, and restart Grafana.
#
# For a router on another host, change each url, and replace each sslmode line with the commented lines below it.
apiVersion: 1
datasources:
  # The fleet as one database. machines.json needs this one.
  - name: Firebreak merged
    uid: firebreak-merged
    type: grafana-postgresql-datasource
    url: 127.0.0.1:7604
    user: grafana
    jsonData:
      database: merged
      maxOpenConns: 8
      sslmode: disable
    #   sslmode: verify-full
    #   tlsConfigurationMethod: file-path
    #   sslRootCertFile: /etc/grafana/firebreak-ca.pem
    # secureJsonData:
    #   password: TOKEN
  # Each region answers by itself, for panels that use firebreak.reduce.
  - name: Firebreak
    uid: firebreak
    type: grafana-postgresql-datasource
    url: 127.0.0.1:7604
    user: grafana
    jsonData:
      database: regions
      maxOpenConns: 8
      sslmode: disable
    #   sslmode: verify-full
    #   tlsConfigurationMethod: file-path
    #   sslRootCertFile: /etc/grafana/firebreak-ca.pem
    # secureJsonData:
    #   password: TOKEN
