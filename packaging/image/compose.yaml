# Load the image, put pd.toml beside this file, then:
#   docker compose up -d
#   docker compose exec pd pd setup
services:
  pd:
    image: localhost/pd-oncall:latest
    pull_policy: never
    restart: unless-stopped
    # Messages that are being sent get their time.
    stop_grace_period: 100s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ports:
      # For a reverse proxy on this machine.
      - 127.0.0.1:7433:7433
    volumes:
      - data:/data
      - ./pd.toml:/etc/pd/pd.toml:ro

volumes:
  data:
