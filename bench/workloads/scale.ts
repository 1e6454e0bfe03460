import { Worker } from 'node:worker_threads'
import { distFile } from '../../src/base/package-files.js'
import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import type { ScaleOptions, ScalePoint, ScaleStep } from '../scale/experiment.js'

export const SCALE_SIZES = [10, 30, 100, 300, 1_000] as const
/** The largest group that is measured without `votersMax` too. Its heartbeats grow with the cube of its size. */
const ALL_VOTE_MAX = 100
/** Every member keeps the last views, so a thousand of them need more than the default heap. */
const HEAP_MB = 8_192

export interface ScaleBenchOptions {
  readonly sizes: readonly number[]
  readonly votersMax: number
  /** Called when a step of a run begins. */
  readonly onStep?: ((run: ScaleOptions, step: ScaleStep) => void) | undefined
}

/** The runs of `runScale`. */
export const scaleRuns = ({ sizes, votersMax }: ScaleBenchOptions): ScaleOptions[] =>
  sizes.flatMap(members => [
    { members, votersMax },
    ...(members <= ALL_VOTE_MAX ? [{ members, votersMax: undefined }] : []),
  ])

/** Simulates a group of each size, with `votersMax` and without it. The results do not depend on the machine. */
export async function runScale(options: ScaleBenchOptions): Promise<ScalePoint[]> {
  rejectUnknownOptions('runScale', options, new Set(['sizes', 'votersMax', 'onStep']))
  const points: ScalePoint[] = []
  for (const run of scaleRuns(options)) points.push(await inWorker(run, step => options.onStep?.(run, step)))
  return points
}

function inWorker(workerData: ScaleOptions, onStep: (step: ScaleStep) => void): Promise<ScalePoint> {
  const resourceLimits = { maxOldGenerationSizeMb: HEAP_MB, maxYoungGenerationSizeMb: 192 }
  const worker = new Worker(distFile('bench/scale/worker.js'), { workerData, resourceLimits })
  return new Promise((resolve, reject) => {
    worker.on('message', ({ step, point }) => (point === undefined ? onStep(step) : resolve(point)))
    worker.on('error', reject)
    worker.on('exit', code =>
      reject(new Error(`the simulation of ${workerData.members} members ended with code ${code}`)),
    )
  })
}
