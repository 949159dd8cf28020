# Runs one server of a high-availability pair on PostgreSQL. Use the same files on both hosts.
# Load the image, and create these files next to this one:
#   pd.toml           with a [store] section and `password_file = "/etc/pd/secrets/postgres"`
#   secrets/postgres  the database password
#   secrets/key       the output of `openssl rand -base64 32`
# Both secrets must be readable by UID 65532. Then start the server with this host's name and IP address:
#   NODE=pd-1 ADDRESS=10.0.0.10 docker compose -f compose-postgres.yaml up -d
x-pd: &pd
  image: localhost/pd-oncall:latest
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  volumes:
    - data:/data
    - ./pd.toml:/etc/pd/pd.toml:ro
    - ./secrets:/etc/pd/secrets:ro

services:
  init:
    <<: *pd
    command: [store, init, --key-file, /etc/pd/secrets/key]
  pd:
    <<: *pd
    hostname: ${NODE:?}
    depends_on:
      init:
        condition: service_completed_successfully
    restart: unless-stopped
    # Allow in-flight notifications to finish.
    stop_grace_period: 100s
    ports:
      # For the load balancer.
      - ${ADDRESS:?}:7433:7433

volumes:
  data:
