# Load the image, put pd.toml next to this file, then run:
#   docker compose up -d
#   docker compose exec pd pd setup
services:
  pd:
    image: localhost/pd-oncall:latest
    pull_policy: never
    restart: unless-stopped
    # Allow in-flight notifications to finish.
    stop_grace_period: 100s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ports:
      # For a reverse proxy on this host.
      - 127.0.0.1:7433:7433
    volumes:
      - data:/data
      - ./pd.toml:/etc/pd/pd.toml:ro

volumes:
  data:
