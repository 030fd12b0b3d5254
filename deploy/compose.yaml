# Five agents in two racks on one machine, with the key-value store. In a checkout:
#   docker compose --file deploy/compose.yaml up --build --detach --wait
#   docker compose --file deploy/compose.yaml exec n1 murmur status
# Traffic between agents is encrypted with a key that is generated on the first start.
# The HTTP API of each agent can be reached only inside its container.
name: murmur

x-settings: &settings
  MURMUR_CLUSTER: compose
  MURMUR_KEYRING: /run/murmur/keyring
  # Listens on all interfaces. The agent advertises the address from which it reaches its seeds.
  MURMUR_BIND: 0.0.0.0:7946
  MURMUR_DATA_DIR: /var/lib/murmur
  MURMUR_SEEDS: n1:7946,n2:7946,n3:7946
  # The ring is bootstrapped once all five agents are up.
  MURMUR_EXPECT: 5
  MURMUR_KV: 'true'

x-image: &image
  image: murmur
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-agent: &agent
  <<: *image
  restart: unless-stopped
  # The agent finishes requests and flushes writes before it exits, which can exceed Docker's 10 s default.
  stop_grace_period: 20s
  depends_on: { key: { condition: service_completed_successfully } }

services:
  # Generates the key once and exits. Its volume is mounted where the image's user can write.
  key:
    <<: *image
    # Only this service builds the image, because concurrent builds of one tag can fail.
    build: { context: .., dockerfile: deploy/Dockerfile }
    entrypoint: [sh, -c, 'test -s keyring || murmur key new keyring']
    volumes: ['key:/var/lib/murmur']
  n1:
    <<: *agent
    environment: { <<: *settings, MURMUR_NAME: n1, MURMUR_RACK: r1 }
    volumes: ['n1:/var/lib/murmur', 'key:/run/murmur:ro']
  n2:
    <<: *agent
    environment: { <<: *settings, MURMUR_NAME: n2, MURMUR_RACK: r2 }
    volumes: ['n2:/var/lib/murmur', 'key:/run/murmur:ro']
  n3:
    <<: *agent
    environment: { <<: *settings, MURMUR_NAME: n3, MURMUR_RACK: r1 }
    volumes: ['n3:/var/lib/murmur', 'key:/run/murmur:ro']
  n4:
    <<: *agent
    environment: { <<: *settings, MURMUR_NAME: n4, MURMUR_RACK: r2 }
    volumes: ['n4:/var/lib/murmur', 'key:/run/murmur:ro']
  n5:
    <<: *agent
    environment: { <<: *settings, MURMUR_NAME: n5, MURMUR_RACK: r1 }
    volumes: ['n5:/var/lib/murmur', 'key:/run/murmur:ro']

volumes: { key: {}, n1: {}, n2: {}, n3: {}, n4: {}, n5: {} }
