# An image with the command `flotilla`, for directors and workers: docker build -t flotilla .
# It has the QUIC addon for the platform of the image.
FROM rust:1.95-bookworm AS engine
RUN apt-get update && apt-get install -y --no-install-recommends cmake libclang-dev
COPY --from=node:22-bookworm-slim /usr/local/bin/node /usr/local/bin/node
WORKDIR /src
COPY .ci/build-engine.mjs .ci/
COPY src/engine src/engine
RUN node .ci/build-engine.mjs

FROM node:22-bookworm-slim AS build
WORKDIR /src
COPY . .
COPY --from=engine /src/src/engine/build src/engine/build
RUN npm ci

FROM node:22-bookworm-slim
WORKDIR /usr/local/lib/node_modules/flotilla-rpc
COPY package.json package-lock.json LICENSE ./
RUN npm ci --omit=dev --ignore-scripts && npm cache clean --force
COPY --from=build /src/lib lib
RUN ln -s "$PWD/lib/flotilla.js" /usr/local/bin/flotilla && install -d -o node -g node -m 0700 /data
USER 1000
WORKDIR /data
VOLUME /data
# QUIC with its TCP fallback, the second port for large messages, and probes with metrics.
EXPOSE 7401/udp 7401/tcp 7402/udp 7402/tcp 9100/tcp
ENTRYPOINT ["flotilla"]
CMD ["--help"]
