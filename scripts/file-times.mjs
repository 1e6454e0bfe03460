// A reporter that writes the time of each test file, for the summary of .ci/run.
import { writeFileSync } from 'node:fs'

export default class FileTimes {
  onInit({ config }) {
    this.path = config.outputFile.times
  }

  onTestRunEnd(modules) {
    const times = modules.map(module => {
      const { setupDuration, collectDuration, duration } = module.diagnostic()
      return {
        project: module.project.name,
        file: module.relativeModuleId,
        wallMs: setupDuration + collectDuration + duration,
        cpuMs: module.meta().cpuMs ?? 0,
      }
    })
    writeFileSync(this.path, JSON.stringify(times))
  }
}
