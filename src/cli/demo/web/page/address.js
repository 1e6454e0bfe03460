/** The fragment of the URL determines a run: `#chapter=playground&seed=7&members=5&act=1200,kill,viola`. */

const DEFAULTS = { seed: 1, members: 5 }

/** The server checks the values. */
export function readAddress() {
  const fields = new URLSearchParams(location.hash.slice(1))
  const numberOf = text => (/^\d+$/.test(text) ? Number(text) : text)
  const acts = fields.getAll('act').map(text => {
    const [atMs, verb = '', ...value] = text.split(',')
    return { atMs: numberOf(atMs), verb, value: value.join(',') }
  })
  return {
    chapter: fields.get('chapter') ?? (fields.has('members') || acts.length > 0 ? 'playground' : 'nacks'),
    seed: numberOf(fields.get('seed') ?? DEFAULTS.seed),
    members: numberOf(fields.get('members') ?? DEFAULTS.members),
    acts,
  }
}

export function fragmentOf({ chapter, seed, members = DEFAULTS.members, acts = [] }) {
  const fields = new URLSearchParams({ chapter, seed })
  if (members !== DEFAULTS.members) fields.set('members', members)
  for (const { atMs, verb, value } of acts) fields.append('act', [atMs, verb, ...(value ? [value] : [])].join(','))
  return `#${fields.toString().replaceAll('%2C', ',')}`
}
