# The data source of machines.json: the PostgreSQL port of a router on Grafana's host.
# Copy this file to /etc/grafana/provisioning/datasources/firebreak.yml, and restart Grafana.
#
# For a router on another host, change url, and replace the sslmode line with the commented lines below it.
apiVersion: 1
datasources:
  - name: Firebreak
    uid: firebreak
    type: grafana-postgresql-datasource
    url: 127.0.0.1:7604
    user: grafana
    jsonData:
      database: fleet
      maxOpenConns: 8
      sslmode: disable
    #   sslmode: verify-full
    #   tlsConfigurationMethod: file-path
    #   sslRootCertFile: /etc/grafana/firebreak-ca.pem
    # secureJsonData:
    #   password: TOKEN
