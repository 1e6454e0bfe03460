import type { Scenario } from './scenario.js'

/** Members that are killed and started again. */
export const restarts: Scenario[] = [
  {
    name: 'six restarts in a row leave the group of three alive',
    seconds: 15,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const members = new Map(['a', 'b', 'c'].map(name => [name, lab.member(host, name)]))
      await lab.inOneView([...members.values()])
      // Each one ends as soon as the last one is back.
      for (const name of ['c', 'b', 'a', 'c', 'b', 'a']) {
        members.get(name)!.kill('SIGKILL')
        await members.get(name)!.ended
        members.set(name, lab.member(host, name))
        await members.get(name)!.sees(3)
      }
    },
  },
  {
    name: 'the restarted senior of two finds its group',
    seconds: 5,
    inFull: true,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const senior = lab.member(host, 'a')
      await senior.sees(1)
      const junior = lab.member(host, 'b')
      await lab.inOneView([senior, junior])
      await junior.seesVoters()
      senior.kill('SIGKILL')
      await senior.ended
      const restarted = lab.member(host, 'a')
      await restarted.sees(2)
      await junior.reaches(restarted)
    },
  },
]
