/** Prints only the number of passed tests and the errors outside tests, because the tests print their own results. */
export default class LineReporter {
  onTestRunEnd(modules, errors) {
    const states = modules.flatMap(module => [...module.children.allTests()].map(test => test.result().state))
    const failed = states.filter(state => state === 'failed').length
    const passed = states.filter(state => state === 'passed').length
    for (const error of [...errors, ...modules.flatMap(module => module.errors())])
      console.log(error.stack ?? error.message)
    console.log(`${passed} of ${passed + failed} passed`)
  }
}
