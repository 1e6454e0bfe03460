FROM node:26-slim
WORKDIR /app

COPY package.json package-lock.json tutti-*.tgz ./
RUN npm ci --omit=dev --ignore-scripts
COPY server.mjs ./

# The log goes here. Mount a volume on this folder, and the secret on /app/secret.
RUN install -d -m 700 -o node -g node data
USER node

# Node.js runs without a shell or npm in between, so that it receives SIGTERM.
ENTRYPOINT ["node", "server.mjs"]
