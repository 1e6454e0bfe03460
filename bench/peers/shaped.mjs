import { whyNoShapedLinks } from '../../build/bench/harness/namespaces/availability.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { asTcp, tcp, tutti } from '../../build/bench/links/real/contenders.js'
import { measureContender, realScenarios } from '../../build/bench/links/real/runner.js'
import { LINK_SCENARIOS } from '../../build/bench/links/scenarios.js'
import { Norm } from './norm.mjs'
import { aptLine } from './packages.mjs'

/** The scenarios of `tutti bench links` in which programs are compared, with their descriptions. */
export const COMPARED = {
  one: 'one sender',
  four: 'four senders',
  slow: 'one slow port',
  loss1: '1 % loss',
  tcp: 'beside TCP',
}

/** TCP runs in the kernel and has no code to compile, so it only needs to leave slow start. */
export const TCP_WARM_UP_MS = 500

export const realScenario = (name, seconds) =>
  realScenarios([LINK_SCENARIOS.find(each => each.name === `${name}/8M`)], seconds)[0]

/** Compiles NORM's member into that folder. Throws if it cannot run on shaped links here. */
export function prepareNorm(folder) {
  const obstacle = whyNoShapedLinks()
  if (obstacle !== undefined) throw new Error(obstacle)
  const norm = new Norm()
  if (!norm.isInstalled) throw new Error(`packages are missing: ${aptLine(norm.packages)}`)
  norm.prepare(folder)
  return norm
}

/**
 * Runs tutti, TCP and NORM in turn in each of the scenarios with these names. Yields the name, the program and its
 * `LinkFigures`; null for a run that has failed.
 */
export async function* compareOnLinks(names, seconds, norm) {
  for (const name of names) {
    const scenario = realScenario(name, seconds)
    const runs = [
      ['tutti', scenario, tutti],
      ['TCP', { ...asTcp(scenario), warmUpMs: TCP_WARM_UP_MS }, tcp],
      [`NORM ${norm.version()}`, scenario, norm.contender],
    ]
    yield* await measureShuffled(runs, async ([program, ...run]) => {
      const figures = await measureContender(...run).catch(error => {
        console.error(`${program}, ${COMPARED[name]}: ${error.message}`)
        return null
      })
      return [name, program, figures]
    })
  }
}
