import { parentPort, workerData } from 'node:worker_threads'
import { measureScale } from './experiment.js'

const point = await measureScale(workerData, step => parentPort!.postMessage({ step }))
parentPort!.postMessage({ point })
