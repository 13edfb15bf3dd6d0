# A worker image with your services, on top of the image of the repository's Dockerfile.
# Copy this file into your project, next to services.js, and run: docker build -t thumbs:1.0.0 .
FROM flotilla
WORKDIR /app
COPY --chown=node:node package.json package-lock.json ./
RUN npm ci --omit=dev
COPY services.js ./
