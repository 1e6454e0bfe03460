const file = 'src/services/machines/rate-limit.ts'
const tests = ['test/integrations/rate-limit.test.ts']

export const rateLimitMutants = [
  {
    name: 'rate limit: trusts a window that begins in the future',
    file,
    find: 'window.startMs > seenMs + this.windowMs',
    replace: 'false',
    tests,
  },
  {
    name: 'rate limit: lets hits from the future end the windows of other keys',
    file,
    find: 'Math.min(startMs, this.#clock.timeOfDay())',
    replace: 'startMs',
    tests,
  },
  {
    name: 'rate limit: drops the hits that follow a window from the future',
    file,
    find: ' && !this.#checkCutShort(window, startMs)',
    replace: '',
    tests,
  },
]
