// A reporter that lists the quick tests that have become slow: `npm run slow-tests [-- PATH ...]`.
const QUICK_MS_MAX = 200

export default class SlowTests {
  onTestRunEnd(modules) {
    const tests = modules.flatMap(module => [...module.children.allTests()])
    const msOf = test => Math.round(test.diagnostic()?.duration ?? 0)
    const slow = tests.filter(test => msOf(test) > QUICK_MS_MAX).sort((a, b) => msOf(a) - msOf(b))
    for (const test of slow)
      console.log(`${String(msOf(test)).padStart(6)} ms  ${test.module.relativeModuleId}: ${test.fullName}`)
    console.log(`${slow.length} of ${tests.length} tests took more than ${QUICK_MS_MAX} ms`)
  }
}
