// A reporter that writes what the summary of .ci/run needs beyond the JSON report: the time of each test file, and the
// errors that no test has caught.
import { writeFileSync } from 'node:fs'

export default class FileTimes {
  onInit({ config }) {
    this.path = config.outputFile.times
  }

  onTestRunEnd(modules, unhandled) {
    const times = modules.map(module => {
      const { setupDuration, collectDuration, duration } = module.diagnostic()
      return {
        project: module.project.name,
        file: module.relativeModuleId,
        wallMs: setupDuration + collectDuration + duration,
        cpuMs: module.meta().cpuMs ?? 0,
      }
    })
    const errors = unhandled.map(({ VITEST_TEST_PATH: file, stack, message }) => ({ file, text: stack ?? message }))
    writeFileSync(this.path, JSON.stringify({ times, errors }))
  }
}
