# A node of Holdfast and its command line. docs/operations/install/container.md explains how to run it.
ARG NODE_IMAGE=docker.io/library/node:26-bookworm-slim

FROM ${NODE_IMAGE} AS build
WORKDIR /source
COPY package.json package-lock.json .npmrc ./
COPY scripts/pack/package.json scripts/pack/
RUN npm ci --ignore-scripts
COPY . .
RUN node scripts/prepare.mjs && node scripts/pack/copy-program.mjs /opt/holdfast

FROM ${NODE_IMAGE}
LABEL org.opencontainers.image.title="Holdfast" \
      org.opencontainers.image.description="A replicated lock store" \
      org.opencontainers.image.licenses="MIT"
COPY --from=build /opt/holdfast /opt/holdfast
RUN apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/* \
 && ln -s /opt/holdfast/build/bundled/cli/main.js /usr/local/bin/holdfast \
 && install -d -o 1000 -g 1000 -m 700 /var/lib/holdfast
# By number, so that Kubernetes can tell that it is not root.
USER 1000:1000
ENV HOLDFAST_DATA=/var/lib/holdfast/node
ENV HOLDFAST_HTTP=0.0.0.0:7100
ENV HOLDFAST_PEER_LISTEN=0.0.0.0:7200
# For commands that are run inside the container.
ENV HOLDFAST_ENDPOINTS=http://127.0.0.1:7100
VOLUME /var/lib/holdfast
EXPOSE 7100 7200
# Node.js cannot reap the orphans that PID 1 inherits from a command under `holdfast run`.
ENTRYPOINT ["tini", "--", "holdfast"]
CMD ["serve"]
