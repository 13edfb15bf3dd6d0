# Scrapes directors and workers that run with --http, and loads the alerts.
rule_files: [alerts.yml]
scrape_configs:
  - job_name: flotilla
    # The same token that the nodes read from --http-token.
    authorization:
      credentials_file: token.txt
    static_configs:
      # Directors, then workers.
      - targets: ["10.0.0.1:9100", "10.0.0.2:9100", "10.0.0.3:9100", "10.0.0.11:9110"]
