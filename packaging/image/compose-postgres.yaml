# One of two servers on PostgreSQL: use the same files on both machines. Load the image, and put beside this file
#   pd.toml, with [store] and `password_file = "/etc/pd/secrets/postgres"`
#   secrets/postgres, the password, and secrets/key, from `openssl rand -base64 32`; both readable for the user 65532
# Then, with this machine's name and address:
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
    # Messages that are being sent get their time.
    stop_grace_period: 100s
    ports:
      # For the load balancer.
      - ${ADDRESS:?}:7433:7433

volumes:
  data:
