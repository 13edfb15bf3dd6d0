# An image with the command `flotilla`, for directors and workers: docker build -t flotilla .
# It has the QUIC addon for the platform of the image. examples/docker adds services on top of it.
FROM node:26-bookworm-slim AS build
WORKDIR /src
COPY . .
RUN npm ci

FROM rust:1.100-bookworm AS engine
RUN apt-get update && apt-get install -y --no-install-recommends cmake libclang-dev
COPY --from=build /usr/local/bin/node /usr/local/bin/node
COPY --from=build /src /src
# The cache keeps BoringSSL, which takes minutes to compile.
RUN --mount=type=cache,target=/root/.cache/flotilla node /src/lib/flotilla.js engine build --out /addons

FROM node:26-bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
WORKDIR /usr/local/lib/node_modules/flotilla-rpc
COPY package.json package-lock.json LICENSE ./
RUN --mount=type=cache,target=/root/.npm npm ci --omit=dev --ignore-scripts
COPY --from=build /src/lib lib
COPY --from=engine /addons /usr/local/lib/flotilla-addons
# Node.js looks in /node_modules from every folder, so services import the copy that the command runs.
RUN mkdir /node_modules && ln -s "$PWD" /node_modules/flotilla-rpc && ln -s "$PWD/lib/flotilla.js" /usr/local/bin/flotilla
# Without a package.json in /app, `npm install` there would take the root folder for the project and remove that link.
RUN install -d -o node -g node /app && echo '{ "type": "module" }' >/app/package.json && chown node:node /app/package.json
RUN install -d -o node -g node -m 0700 /data
# An application that installs its own flotilla-rpc gets the command of that copy, with the same addon.
ENV PATH=/app/node_modules/.bin:$PATH
ENV FLOTILLA_ADDON_DIR=/usr/local/lib/flotilla-addons
# Lets Flotilla find the application's @opentelemetry/api.
ENV NODE_PATH=/app/node_modules
USER 1000
WORKDIR /data
VOLUME /data
# QUIC with its TCP fallback, the second port for large messages, and probes with metrics.
EXPOSE 7401/udp 7401/tcp 7402/udp 7402/tcp 9100/tcp
# Node.js does not reap orphans, so the programs that are killed with a runner would remain as zombies. tini reaps them, with -s
# also when it is not PID 1. It forwards signals only to flotilla, so the programs of handlers keep running during a drain.
ENTRYPOINT ["tini", "-s", "--", "flotilla"]
CMD ["--help"]
