#!/usr/bin/env node
import { version } from '../base/version.js'
import { guardOutput } from './output.js'
import { print } from './terminal.js'

const args = process.argv.slice(2)

guardOutput()
// Loading the parser and the commands would take several times as long as starting Node.js.
if (args[0] === '--version' || args[0] === '-V') print([version])
else void import('./program.js').then(({ run }) => run(args))
