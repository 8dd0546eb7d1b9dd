# Adds the Redis and Sentinel ports to compose.yaml. See docs/operations/install/container.md.
x-listen: &listen
  HOLDFAST_REDIS: 0.0.0.0:7300
  HOLDFAST_SENTINEL: 0.0.0.0:7400

# Sentinel reports the advertised addresses, which are for clients on the host.
services:
  n1:
    environment:
      <<: *listen
      HOLDFAST_REDIS_ADVERTISE: 127.0.0.1:7301
      HOLDFAST_SENTINEL_ADVERTISE: 127.0.0.1:7401
    ports: ['127.0.0.1:7301:7300', '127.0.0.1:7401:7400']
  n2:
    environment:
      <<: *listen
      HOLDFAST_REDIS_ADVERTISE: 127.0.0.1:7302
      HOLDFAST_SENTINEL_ADVERTISE: 127.0.0.1:7402
    ports: ['127.0.0.1:7302:7300', '127.0.0.1:7402:7400']
  n3:
    environment:
      <<: *listen
      HOLDFAST_REDIS_ADVERTISE: 127.0.0.1:7303
      HOLDFAST_SENTINEL_ADVERTISE: 127.0.0.1:7403
    ports: ['127.0.0.1:7303:7300', '127.0.0.1:7403:7400']
