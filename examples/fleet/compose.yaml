# Three replicas on one machine; see docs/production.md. Make the secret first:
#
#   (umask 077 && openssl rand -hex 32 > secret)
#
# The image's user must be able to read that file and to write /backups.
services:
  fleet:
    image: registry.example/fleet
    deploy: {replicas: 3}    # CLATTER_EXPECT or more
    restart: unless-stopped  # an instance exits if its cluster gives way to another; see docs/runbooks/forming.md
    stop_grace_period: 30s   # node.Run takes up to 25 s
    mem_limit: 1g            # change it together with the last two variables; see docs/operate/memory.md
    environment:
      CLATTER_CLUSTER: fleet
      CLATTER_LISTEN: ":7946"
      CLATTER_JOIN: dns://fleet:7946
      CLATTER_JOIN_COMPLETE: "true"   # that name lists every running container
      CLATTER_EXPECT: "3"
      CLATTER_SECRET_FILE: /run/secrets/clatter
      CLATTER_BACKUP_DIR: /backups
      GOMEMLIMIT: 768MiB
      CLATTER_MEMORY_BYTES: 150MiB    # once the cluster has a limit, only "clatter limits set" changes it
    healthcheck:             # needs wget in the image; Compose reports a failure but does not restart
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8081/livez/replica"]
      interval: 10s
    secrets: [clatter]
    volumes: ["backups:/backups"]
secrets:
  clatter: {file: ./secret}
volumes:
  backups:                   # "docker compose down --volumes" deletes the cluster's data
