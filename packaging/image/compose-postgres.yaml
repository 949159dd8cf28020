# Runs one server of a high-availability pair on PostgreSQL. Use the same files on both hosts.
# Load the image, and create these files next to this one:
#   pd.toml           a copy of pd-postgres.toml with your database's URL
#   secrets/postgres  the database password
#   secrets/key       the output of `openssl rand -base64 32`
# Both secrets must be readable by UID 65532. Then start the server with this host's name and IP address:
#   NODE=pd-1 ADDRESS=10.0.0.10 docker compose -f compose-postgres.yaml up -d
services:
  pd:
    image: localhost/pd-oncall:latest
    pull_policy: never
    # The server creates its tables once the database responds, so it also starts during an outage.
    command: [serve, --init, --key-file, /etc/pd/secrets/key]
    hostname: ${NODE:?}
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes:
      - data:/data
      - ./pd.toml:/etc/pd/pd.toml:ro
      - ./secrets:/etc/pd/secrets:ro
    restart: unless-stopped
    # Allow in-flight notifications to finish.
    stop_grace_period: 100s
    ports:
      # For the load balancer.
      - ${ADDRESS:?}:7433:7433

volumes:
  data:
