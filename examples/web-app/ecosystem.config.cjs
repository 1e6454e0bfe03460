module.exports = {
  apps: [
    {
      name: 'web-app',
      script: `${__dirname}/server.mjs`,
      exec_mode: 'cluster',
      instances: 2,
      wait_ready: true,
      listen_timeout: 30_000,
      kill_timeout: 15_000, // time to finish a job and leave the group
    },
  ],
}
