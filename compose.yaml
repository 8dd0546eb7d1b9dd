# Three nodes for a laptop, at the addresses where the command line looks for them. See docs/operations/install/container.md.
name: holdfast

x-node: &node
  build: .
  restart: on-failure
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:7100/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 5s
    start_period: 1m

x-settings: &settings
  HOLDFAST_MEMBERS: n1=n1:7200,n2=n2:7200,n3=n3:7200
  # The nodes have no TLS or access control, so keep their published ports on 127.0.0.1.
  HOLDFAST_TRUSTED_NETWORK: 'true'
  # Keeps web pages from reading these ports through DNS rebinding.
  HOLDFAST_CHECK_HOST: 'true'

services:
  n1:
    <<: *node
    environment:
      <<: *settings
      HOLDFAST_ID: n1
      HOLDFAST_HTTP_URL: http://127.0.0.1:7101
      HOLDFAST_ALLOW_ORIGINS: http://localhost:7101
    ports: ['127.0.0.1:7101:7100']
    volumes: ['n1:/var/lib/holdfast']
  n2:
    <<: *node
    environment:
      <<: *settings
      HOLDFAST_ID: n2
      HOLDFAST_HTTP_URL: http://127.0.0.1:7102
      HOLDFAST_ALLOW_ORIGINS: http://localhost:7102
    ports: ['127.0.0.1:7102:7100']
    volumes: ['n2:/var/lib/holdfast']
  n3:
    <<: *node
    environment:
      <<: *settings
      HOLDFAST_ID: n3
      HOLDFAST_HTTP_URL: http://127.0.0.1:7103
      HOLDFAST_ALLOW_ORIGINS: http://localhost:7103
    ports: ['127.0.0.1:7103:7100']
    volumes: ['n3:/var/lib/holdfast']

volumes:
  n1:
  n2:
  n3:
