# An image with the command `flotilla`, for directors and workers: docker build -t flotilla .
FROM node:22-bookworm-slim AS build
WORKDIR /src
COPY . .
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
# QUIC, its second port for large messages, and probes with metrics.
EXPOSE 7401/udp 7402/udp 9100/tcp
ENTRYPOINT ["flotilla"]
CMD ["--help"]
