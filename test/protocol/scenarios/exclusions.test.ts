import { describe, expect, test } from 'vitest'
import type { Member } from '../engine/harness.js'
import { Story } from './story.js'

const RULES = { failureTimeoutMs: 600, slowMs: 0, continues: false, logged: false }

/** Sends more than the windows of the group hold. */
const flood = (sender: Member) => sender.post(3_000, 100)

describe('a member whose application does not read', () => {
  test('stops the senders for as long as the group allows, and is then excluded as slow', { tags: 'slow' }, () => {
    const story = new Story({ config: { rules: { ...RULES, slowMs: 2_000 } } })
    const [a, b, c] = story.group('a', 'b', 'c')
    c.isReading = false
    flood(a)
    expect(story.until(() => c.exclusions.length > 0)).toBeGreaterThan(2_000)
    expect(c.exclusions).toEqual(['slow'])
    story.until(() => b.log.filter(line => line.startsWith('a:')).length === 3_000)
    expect(a.log).toContain('blocked window: c')
    expect(a.view.split(' ')).not.toContain('c')
    expect(story.faults).toEqual([])
  })

  test('stops them for ever by default', { tags: 'slow' }, () => {
    const story = new Story()
    const [a, , c] = story.group('a', 'b', 'c')
    c.isReading = false
    flood(a)
    story.run(20_000)
    expect(a.view).toBe('a b c')
    c.read()
    story.until(() => c.log.filter(line => line.startsWith('a:')).length === 3_000)
  })

  test('is not excluded if no quorum would remain', { tags: 'slow' }, () => {
    const story = new Story({ config: { rules: { ...RULES, slowMs: 1_000 } } })
    const [a, b, c] = story.group('a', 'b', 'c')
    b.isReading = false
    c.isReading = false
    flood(a)
    story.run(10_000)
    expect(a.view).toBe('a b c')
    for (const member of [b, c]) member.read()
    story.until(() => b.log.filter(line => line.startsWith('a:')).length === 3_000)
  })

  test('does not keep the others from excluding a dead one, even if most do not read', () => {
    const story = new Story({ config: { rules: { ...RULES, slowMs: 1_000 } } })
    const [a, b, c, d] = story.group('a', 'b', 'c', 'd', 'e')
    for (const member of [b, c, d]) member.isReading = false
    flood(a)
    story.run(3_000)
    story.crash('e')
    expect(story.until(() => a.view === 'a b c d')).toBeLessThan(1_000)
  })

  // Only without congestion control does a sender fill its whole window when reports are missing.
  test('is not the one whose reports do not arrive', () => {
    const story = new Story({ config: { rules: { ...RULES, slowMs: 500 } } })
    const [a, b, c] = story.group('a', 'b', 'c')
    story.run(1_000)
    story.cut('c', 'a')
    flood(a)
    story.run(1_250)
    expect(b.view).toBe('a b c')
    expect(c.exclusions).toEqual([])
  })

  test('is excluded although it reads a little', { tags: 'slow' }, () => {
    const story = new Story({ config: { rules: { ...RULES, slowMs: 1_000 } } })
    const [a, , c] = story.group('a', 'b', 'c')
    c.isReading = false
    flood(a)
    for (let i = 0; i < 2; i++) {
      expect(c.exclusions).toEqual([])
      story.run(900)
      c.read()
      c.isReading = false
    }
    expect(c.exclusions).toEqual(['slow'])
  })
})

describe('a member that stands still for 100 ms again and again', { tags: 'slow' }, () => {
  test.each([
    ['is slow if its application reads meanwhile', true, ['slow']],
    ['is no slow reader otherwise', false, []],
  ])('%s', (_, isBusy, exclusions) => {
    const story = new Story({ config: { rules: { ...RULES, slowMs: 1_000 } } })
    const [a, , c] = story.group('a', 'b', 'c')
    a.post(10_000, 100)
    // The time for which the sender only paces its packets does not count, so the exclusion takes 1.6 to 2.5 s.
    for (let i = 0; i < 30 && c.exclusions.length === 0; i++) {
      c.isReading = !isBusy
      story.run(1)
      c.pausedUntilMs = story.nowMs + 100
      story.run(99)
      c.read()
    }
    story.run(100)
    expect(c.exclusions).toEqual(exclusions)
    expect(a.log.includes('blocked window: c')).toBe(isBusy)
  })
})

describe('a process that stands still for 1.5 s', { tags: 'slow' }, () => {
  test('is excluded by default, and learns the reason', () => {
    const story = new Story()
    const [, , c] = story.group('a', 'b', 'c')
    story.run(1_000)
    c.pausedUntilMs = story.nowMs + 1_500
    story.until(() => c.exclusions.length > 0)
    expect(c.exclusions).toEqual(['paused'])
  })

  test('stays if the group waits for longer', () => {
    const story = new Story({ config: { rules: { ...RULES, failureTimeoutMs: 2_000 } } })
    const [a, , c] = story.group('a', 'b', 'c')
    story.run(1_000)
    c.pausedUntilMs = story.nowMs + 1_500
    story.run(5_000)
    expect(c.exclusions).toEqual([])
    expect(a.view).toBe('a b c')
    // A dead process is noticed as early as ever, because its host refuses the port.
    story.crash('c')
    expect(story.until(() => a.view === 'a b')).toBeLessThan(300)
  })
})

test('a member learns that it was excluded because full-size packets do not reach it', { tags: 'slow' }, () => {
  const story = new Story()
  const [a, , , d] = story.group('a', 'b', 'c', 'd')
  story.losing(({ to, bytes }) => to === 'd' && bytes.length > 480)
  a.send('L'.repeat(2_000))
  story.until(() => d.exclusions.length > 0)
  expect(d.exclusions).toEqual(['no-progress'])
})

test('a member does not blame the MTU for the packets that a broken link holds back', { tags: 'slow' }, () => {
  const story = new Story()
  const [, b, , d] = story.group('a', 'b', 'c', 'd')
  story.losing(({ to, bytes }) => to === 'd' && bytes.length > 480)
  b.send('L'.repeat(2_000))
  story.run(5)
  story.losing(({ from, to }) => ['bd', 'db'].includes(from + to))
  story.until(() => d.exclusions.length > 0)
  expect(d.exclusions).toEqual(['silent'])
})

test('a member learns that it was excluded because the others did not receive it', { tags: 'slow' }, () => {
  const story = new Story()
  const [, , c] = story.group('a', 'b', 'c')
  story.split('c')
  story.run(3_000)
  story.heal()
  story.until(() => c.exclusions.length > 0)
  expect(c.exclusions).toEqual(['silent'])
})
