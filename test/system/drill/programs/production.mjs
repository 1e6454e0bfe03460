import { group } from './server.mjs'
import { work } from './tasks.mjs'

await work(group)
