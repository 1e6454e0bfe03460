// Loaded into each `NodeProgram`. An ES module would add the start of its loader to that of an empty Node.js.
const { writeSync } = require('node:fs')

function report() {
  const { user, system } = process.cpuUsage()
  writeSync(3, `${user + system}\n`)
}

process.on('exit', report).on('SIGUSR2', report)
