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
    mem_limit: 1g            # the cluster's memory limit follows it; see docs/operate/memory.md
    environment:
      CLATTER_CLUSTER: fleet
      CLATTER_LISTEN: ":7946"
      CLATTER_JOIN: dns://fleet:7946
      CLATTER_JOIN_COMPLETE: "true"   # that name lists every running container
      CLATTER_EXPECT: "3"
      CLATTER_SECRET_FILE: /run/secrets/clatter
      CLATTER_IN_MEMORY: "true"
      CLATTER_BACKUP_DIR: /backups
    healthcheck:             # needs wget in the image; Compose reports a failure but does not restart
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8081/livez/replica"]
      interval: 10s
    secrets: [clatter]
    volumes: ["backups:/backups"]
secrets:
  clatter: {file: ./secret}
volumes:
  backups:                   # "docker compose down --volumes" deletes the cluster's data
