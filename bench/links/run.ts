import type { LinkFigures } from './figures.js'
import type { LinkScenario } from './scenario.js'

/** Measures one scenario on some network. */
export type LinkRunner = (scenario: LinkScenario) => Promise<LinkFigures>

export interface LinkResult extends LinkFigures {
  readonly scenario: LinkScenario
}

/** Measures one scenario after another, and calls `onRun` when each begins. */
export async function runLinks(
  scenarios: readonly LinkScenario[],
  runner: LinkRunner,
  onRun: (scenario: LinkScenario) => void = () => {},
): Promise<LinkResult[]> {
  const results: LinkResult[] = []
  for (const scenario of scenarios) {
    onRun(scenario)
    results.push({ scenario, ...(await runner(scenario)) })
  }
  return results
}
