/** The monitoring page. It is a module so that bundlers include it. */
export const HTML: string = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>tutti</title>
<link rel="icon" href="data:,">
<style>
  :root {
    color-scheme: light dark;
    --ground: light-dark(#fff, #16181b);
    --ink: light-dark(#1b1e22, #e6e8ea);
    --quiet: light-dark(#656c75, #969da5);
    --line: light-dark(#e3e6e9, #2b2f34);
    --accent: light-dark(#2f6fb3, #7fb2e8);
    --alarm: light-dark(#a33b00, #ffab73);
    --alarm-ground: light-dark(#fff3ea, #33231a);
    --font: system-ui, sans-serif;
  }
  * { box-sizing: border-box; margin: 0; }
  body {
    max-width: 76rem; margin: auto; padding: 2.5rem 1.5rem;
    background: var(--ground); color: var(--ink);
    font: 1rem/1.5 var(--font); font-variant-numeric: tabular-nums;
  }
  h1 { font-size: 1.5rem; font-weight: 650; line-height: 1.25; overflow-wrap: anywhere; }
  small, th { color: var(--quiet); font-size: .875rem; font-weight: 400; }
  /* Texts are aligned with the heading. The grounds of notices and rows reach beyond it. */
  #notice { margin: 1.5rem -1rem 2rem; }
  #notice > :not(.wait) { display: block; padding: 0 1rem; }
  .wait { padding: .875rem 1rem; background: var(--alarm-ground); box-shadow: inset 4px 0 var(--alarm); overflow-wrap: anywhere; }
  #notice > * + * { margin-top: .5rem; }
  .wait p:first-child { font-size: 1.125rem; }
  .wait b { color: var(--alarm); }
  table { width: calc(100% + 2rem); margin: 0 -1rem 2rem; border-collapse: collapse; table-layout: fixed; }
  th, td { padding: .625rem 0 .625rem .75rem; border-bottom: 1px solid var(--line); text-align: right; }
  th { padding-top: 0; line-height: 1.25; vertical-align: bottom; }
  th:first-child, td:first-child { padding-left: 1rem; text-align: left; }
  th:last-child, td:last-child { padding-right: 1rem; }
  td:first-child { overflow-wrap: anywhere; }
  b + small { margin-left: .5rem; }
  .identity { display: block; }
  .wide { width: 23%; }
  .chart { width: 9%; }
  td[data-label] { white-space: nowrap; }
  .zero { color: var(--quiet); }
  svg { display: block; width: 100%; height: 1.25rem; border-bottom: 1px solid var(--line); overflow: visible; }
  path { fill: none; stroke: var(--accent); stroke-width: 1.5; stroke-linejoin: round; vector-effect: non-scaling-stroke; }
  /* A background would be painted cell by cell, with gaps. */
  .awaited { box-shadow: inset 4px 0 var(--alarm), inset 0 0 0 99rem var(--alarm-ground); }
  .awaited b, .awaited small { color: var(--alarm); }
  .silent td { color: var(--quiet); }
  code { display: inline-block; color: var(--ink); font: .9375em ui-monospace, monospace; }
  h2 { font-size: 1.125rem; font-weight: 650; }
  #past ol { margin: .5rem -1rem 0; padding: 0; list-style: none; }
  #past li { display: grid; grid-template-columns: 9rem 12rem 1fr; gap: 0 .75rem; padding: .5rem 1rem; border-top: 1px solid var(--line); align-items: baseline; }
  #past li > span { overflow-wrap: anywhere; min-width: 0; }
  #past .excluded, #past .outage { box-shadow: inset 4px 0 var(--alarm); }
  .stale #past { opacity: .6; }
  @media (max-width: 40rem) {
    #past li { grid-template-columns: 1fr auto; }
    #past li > :first-child { order: 1; }
    #past li > :last-child { order: 2; grid-column: 1 / 3; }
  }
  @media (max-width: 64rem) {
    body { padding: 1.5rem 1rem; }
    thead { display: none; }
    table, tbody { display: block; }
    tbody { border-top: 1px solid var(--line); }
    tr { display: grid; grid-template-columns: 4fr 4fr 4fr 5fr 3.5fr; gap: .375rem .5rem; padding: .75rem 1rem; border-bottom: 1px solid var(--line); }
    td, td:first-child, td:last-child { padding: 0; border: 0; text-align: left; }
    td:first-child { grid-column: 1 / 4; }
    td.chart { grid-column: 4 / 6; width: auto; }
    td[data-label]::before { content: attr(data-label); display: block; color: var(--quiet); font-size: .75rem; }
  }
</style>
<header>
  <h1 id="group">tutti</h1>
  <small id="summary">connecting</small>
</header>
<section id="notice" role="status"></section>
<main>
  <div id="views"></div>
  <section id="past" hidden>
    <h2>History</h2>
    <small>Newest first. A member is excluded if it crashes, stalls, is cut off or reads too slowly.</small>
    <ol id="past-views"></ol>
  </section>
</main>
<script>
  /** Each column has a counter, a heading, and a shorter heading for phones. */
  const COLUMNS = [
    ['messagesOut', 'sent', 'sent'],
    ['messagesIn', 'delivered', 'delivered'],
    ['nacksSent', 'NACKs', 'NACKs'],
    ['nacksSuppressed', 'NACKs suppressed', 'suppressed'],
    ['windowClosings', 'window closings', 'closings'],
  ]
  /** Each column has a heading, and a function that formats the field 'sending' of a report or returns null. */
  const SENDING = [
    ['send rate', ({ bytesPerSecond }) => (bytesPerSecond > 0 ? bytes(bytesPerSecond) : null)],
    ['round trip', ({ roundTripMs }) => (roundTripMs === null ? null : \`\${digits(roundTripMs)} ms\`)],
    ['limited by', ({ limitedBy }) => limitedBy],
  ]
  const SAMPLES = 60
  /** The recent send rates of each incarnation. */
  const history = new Map()
  const at = id => document.getElementById(id)
  const list = new Intl.ListFormat('en-GB')
  const figure = rate => rate.toLocaleString('en', { maximumFractionDigits: rate < 10 ? 1 : 0 })
  const digits = number => number.toLocaleString('en', { maximumSignificantDigits: 3 })

  function bytes(count) {
    const power = Math.min(3, Math.floor(Math.log10(count) / 3))
    return \`\${digits(count / 1000 ** power)} \${['B', 'kB', 'MB', 'GB'][power]}\`
  }

  /** Creates an element. Text content is never parsed as HTML. */
  function element(name, properties, ...content) {
    const made = Object.assign(document.createElement(name), properties)
    made.append(...content)
    return made
  }

  function chart(rates, max) {
    const points = rates.map((rate, i) => \`\${SAMPLES - rates.length + i} \${(20 * (1 - rate / max)).toFixed(2)}\`)
    const svg = document.createElementNS('http://www.w3.org/2000/svg', 'svg')
    const path = document.createElementNS('http://www.w3.org/2000/svg', 'path')
    svg.setAttribute('viewBox', \`0 0 \${SAMPLES - 1} 20\`)
    svg.setAttribute('preserveAspectRatio', 'none')
    svg.setAttribute('aria-hidden', 'true')
    path.setAttribute('d', \`M\${points.join('L')}\`)
    svg.append(path)
    return svg
  }

  function identity({ endpoint: { address, port }, voter, version }) {
    const host = address.includes(':') ? \`[\${address}]\` : address
    return [\`\${host}:\${port}\`, voter !== null && (voter ? 'voter' : 'no vote'), version].filter(Boolean).join(' · ')
  }

  function age(ms) {
    const [unit, unitMs] = [['d', 86400000], ['h', 3600000], ['min', 60000]].find(([, each]) => ms >= 2 * each) ?? ['s', 1000]
    return Math.floor(ms / unitMs) + ' ' + unit
  }

  function feedTexts({ history, subscriptions = [], subscriptionsOmitted }) {
    const distance = behind => (behind === null ? 'waits for a server' : behind.toLocaleString('en') + ' behind')
    return [
      history && history.ageMs !== null && 'history of ' + age(history.ageMs),
      ...subscriptions.map(({ pattern, behind }) => pattern + ': ' + distance(behind)),
      subscriptionsOmitted && 'further subscriptions: ' + subscriptionsOmitted,
    ].filter(Boolean)
  }

  function cell(label, text, isQuiet) {
    const made = element('td', { className: isQuiet ? 'zero' : '' }, text)
    made.dataset.label = label
    return made
  }

  function row({ name, lagMs, rank, isLeader, waitedForBy, report, rates }, max) {
    const isAwaited = waitedForBy.length > 0
    const answers = report && !silent.has(name)
    const seen = health?.members.find(each => each.name === name)
    const notes = [
      answers && isLeader && 'leader',
      rank === 0 && !health && 'sequencer',
      name === health?.primary && 'primary',
      ...(seen ? faultsOf(seen) : []),
      rank === null && 'not in a view',
      lagMs > 0 && digits(lagMs) + ' ms behind',
      report?.diskFault && 'disk ' + report.diskFault,
      answers ? isAwaited && 'holds up the group' : 'does not answer',
    ]
    const title = element('td', {}, element('b', {}, name), element('small', {}, notes.filter(Boolean).join(', ')))
    if (report) title.append(element('small', { className: 'identity' }, identity(report)))
    if (seen && seen.height !== null) title.append(element('small', { className: 'identity' }, \`\${seen.height.toLocaleString('en')} batches decided\`))
    if (answers) title.append(...feedTexts(report).map(text => element('small', { className: 'identity' }, text)))
    const isMarked = isAwaited || (seen && faultsOf(seen).length > 0)
    const className = \`\${isMarked ? 'awaited' : ''} \${answers ? '' : 'silent'}\`
    const cells = COLUMNS.map(([counter, , label]) => (answers && rates ? cell(label, figure(rates[counter]), !(rates[counter] > 0)) : cell(label, '–', true)))
    for (const [label, textOf] of SENDING) {
      const text = answers && report.sending ? textOf(report.sending) : null
      cells.push(cell(label, text ?? (report?.sending === null ? '?' : '–'), text === null))
    }
    const samples = history.get(report?.incarnation) ?? []
    return element('tr', { className }, title, element('td', { className: 'chart' }, samples.length > 1 ? chart(samples, max) : ''), ...cells)
  }

  function table(members, max) {
    const head = element('tr', {}, element('th', { className: 'wide' }, 'member by rank'))
    head.append(element('th', { className: 'chart' }, 'sent, last minute'))
    head.append(...COLUMNS.map(([, label]) => element('th', {}, label)), ...SENDING.map(([label]) => element('th', {}, label)))
    const rows = members.map(member => row(member, max))
    return element('table', {}, element('thead', {}, head), element('tbody', {}, ...rows))
  }

  /** Every second piece is code. */
  const withCode = pieces => pieces.map((piece, i) => (i % 2 === 1 ? element('code', {}, piece) : piece))
  const withCommand = remedy => withCode(remedy.split(/(?<=run: )(tutti .*)/s))

  function notice({ members, problem, waiting, remedy }) {
    const others = waiting.filter(name => !members.includes(name))
    const [verb, whom] = [others.length > 1 ? 'wait' : 'waits', members.length > 1 ? 'them' : 'it']
    const consequence = others.length > 0 ? \`\${list.format(others)} \${verb} for \${whom}. \` : ''
    const cause = element('p', {}, element('b', {}, list.format(members)), \` \${problem}.\`)
    return element('div', { className: 'wait' }, cause, element('small', {}, consequence, ...withCommand(remedy)))
  }

  const alertNotice = ({ text, remedy }) => element('div', { className: 'wait' }, element('p', {}, text), element('small', {}, ...withCommand(remedy)))

  /** Appends the rates of the members to their charts, and forgets members that have gone. */
  function remember(members) {
    const before = new Map(history)
    history.clear()
    for (const { report, rates } of members) {
      if (!report) continue
      const samples = before.get(report.incarnation) ?? []
      history.set(report.incarnation, rates ? [...samples, rates.messagesOut].slice(-SAMPLES) : samples)
    }
  }

  function timeText(atMs) {
    const date = new Date(atMs)
    const isToday = date.toDateString() === new Date().toDateString()
    const day = isToday ? '' : date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' }) + ', '
    return day + date.toLocaleTimeString('en-GB')
  }

  function pastView({ lineage, id, size, atMs, cause, text }, hasLineages) {
    const time = element('small', {}, (cause ? '' : 'by ') + timeText(atMs))
    const view = element('span', {}, element('b', {}, \`view \${id}\`), element('small', {}, \`\${size} member\${size === 1 ? '' : 's'}\`))
    if (hasLineages) view.append(element('small', { className: 'identity' }, \`lineage \${lineage.slice(-6)}\`))
    const className = cause?.members.some(({ change }) => change === 'excluded' || change === 'unknown') ? 'excluded' : ''
    return element('li', { className }, time, view, element('span', { className: cause ? '' : 'zero' }, text))
  }

  function pastOutage({ atMs, endMs, text, isStall }) {
    const length = endMs === null ? 'ongoing' : 'for ' + age(Math.max(1000, endMs - atMs))
    const kind = element('span', {}, element('b', {}, isStall ? 'gap' : 'outage'), element('small', {}, length))
    return element('li', { className: 'outage' }, element('small', {}, timeText(atMs)), kind, element('span', {}, text))
  }

  /** Redraws only after a change, so that the text can be selected, and a screen reader does not repeat it. */
  function fill(id, nodes) {
    const { children } = at(id)
    if (nodes.length !== children.length || nodes.some((node, i) => !node.isEqualNode(children[i]))) at(id).replaceChildren(...nodes)
  }

  /** The times in which the server could not be reached, or was not in the group. It forgets them if it restarts. */
  const gaps = []

  function showPast(views, outages) {
    const hasLineages = views.some(({ lineage }) => lineage !== views[0].lineage)
    const isExplained = gap => outages.some(({ atMs, endMs, isStall }) => isStall && atMs < gap.endMs && gap.atMs < endMs)
    const entries = [...views, ...outages, ...gaps.filter(gap => !isExplained(gap))].sort((a, b) => b.atMs - a.atMs)
    at('past').hidden = entries.length === 0
    fill('past-views', entries.map(entry => ('lineage' in entry ? pastView(entry, hasLineages) : pastOutage(entry))))
  }

  /** The health of the group, if it is Byzantine. */
  let health
  /** Names of the members that have not answered the last survey. */
  let silent

  const faultsOf = ({ condition, isConvicted }) => [isConvicted && 'convicted', condition !== 'up' && condition].filter(Boolean)

  function healthNotice({ members, faultsMax, faultsLeft }) {
    const faults = count => \`\${count} \${count < faultsMax ? 'more ' : ''}fault\${count > 1 ? 's' : ''}\`
    const margin =
      faultsLeft > 0 ? \`The group tolerates \${faults(faultsLeft)}.\`
      : faultsLeft === 0 ? 'One more fault would stop the group: restart no other member.'
      : \`That is more than the \${faults(faultsMax)} that the group tolerates.\`
    const faulty = members.filter(member => faultsOf(member).length > 0)
    if (faulty.length === 0) return element('small', {}, \`All members are up. \${margin}\`)
    const parts = faulty.flatMap((member, i) => [i > 0 ? ', ' : '', element('b', {}, member.name), \` is \${faultsOf(member).join(' and ')}\`])
    return element('div', { className: 'wait' }, element('p', {}, ...parts, '.'), element('small', {}, margin))
  }

  function outsideNotice(members) {
    const [verb, pronoun] = members.length > 1 ? ['are', 'They are joining, or were'] : ['is', 'It is joining, or was']
    const text = \`\${list.format(members.map(({ name }) => name))} \${verb} not in the group's view.\`
    return alertNotice({ text, remedy: \`\${pronoun} excluded. If this lasts, look at the warnings there.\` })
  }

  const NOBODY = { text: 'No member answers.', remedy: 'Start the members, or compare the peers and the secret with theirs.' }
  const PARTITION = { text: 'The group is partitioned.', remedy: 'Its sides merge when they can reach each other.' }

  function titleOf({ group, waits }, standstill, hasMembers, hasProblems) {
    if (!hasMembers) return \`No answer from \${group}\`
    if (standstill) return \`\${group} has no quorum\`
    if (waits.length > 0) return \`\${group} waits for \${list.format(waits[0].members)}\`
    return hasProblems ? \`\${group} is degraded\` : group
  }

  function show(overview) {
    const { group, views, outside, waits, alerts } = overview
    const standstill = alerts.find(({ reason }) => reason === 'no-quorum' || reason === 'no-view')
    silent = new Set((standstill ?? alerts.find(({ reason }) => reason === 'no-answer'))?.members)
    health = overview.health
    const all = [...views.flatMap(({ members }) => members), ...outside]
    remember(all)
    const max = Math.max(1, ...[...history.values()].flat())
    const sizes = views.map(({ id, members }) => \`\${members.length} member\${members.length === 1 ? '' : 's'} in view \${id}\`)
    if (silent.size > 0) sizes.push(\`no answer from \${silent.size}\`)
    const reports = all.flatMap(({ report }) => report ?? [])
    if (reports.length > 0 && reports.every(({ sealed }) => sealed)) sizes.push('encrypted')
    if (health) sizes.push('Byzantine')
    const isRepeated = ({ members }) => standstill && members.every(name => silent.has(name))
    const notices = [...alerts.map(alertNotice), ...waits.filter(wait => !isRepeated(wait)).map(notice)]
    if (all.length + alerts.length === 0) notices.push(alertNotice(NOBODY))
    if (views.length > 1) notices.push(alertNotice(PARTITION))
    if (outside.length > 0 && !standstill && !health) notices.push(outsideNotice(outside))
    if (health) notices.push(healthNotice(health))
    if (notices.length === 0) notices.push(element('small', {}, 'No member holds up the group.'))
    const tables = [...views.map(({ members }) => members), outside].filter(({ length }) => length > 0)
    document.title = titleOf(overview, standstill, all.length > 0, notices.some(({ className }) => className === 'wait'))
    document.body.className = ''
    at('group').textContent = groupName = group
    at('summary').textContent = all.length > 0 ? [...sizes, 'rates per second'].join(', ') : 'no member answers'
    fill('notice', notices)
    at('views').replaceChildren(...tables.map(members => table(members, max)))
    showPast(overview.history, overview.outages)
  }

  /** For each state without an overview: the start of the title, and the notice. */
  const ABSENCES = {
    joining: ['Waiting to join', 'This member has not joined the group yet.'],
    failed: ['Could not join', 'This member could not join the group.'],
    left: ['Has left', 'This member has left the group.'],
    lost: ['No connection', 'This page has no connection to its server.'],
  }
  let groupName

  /** Removes all that tells of the group's health, because it is no longer known. */
  function showAbsence({ state, group = groupName, details }) {
    const [title, text] = ABSENCES[state]
    groupName = group
    history.clear()
    document.title = \`\${title}: \${group ?? 'tutti'}\`
    document.body.className = 'stale'
    at('group').textContent = group ?? 'tutti'
    at('summary').textContent = 'state unknown'
    fill('notice', [element('div', { className: 'wait' }, element('p', {}, text), element('small', {}, ...withCode(details)))])
    at('views').replaceChildren()
  }

  /** The server sends an overview about once a second. A stalled server or a dead link keeps the connection open. */
  const SILENT_MS = 4000
  const RETRY_MS = 1000
  /** When the last overview arrived. */
  let shownAtMs
  /** The gap that has not ended yet. */
  let gap

  /** Shows overviews until the connection ends or falls silent. Resolves with the server's reason, if it gives one. */
  async function listen() {
    const stop = new AbortController()
    let heardAtMs, deadline
    const expectMore = () => {
      heardAtMs = Date.now()
      clearTimeout(deadline)
      deadline = setTimeout(() => stop.abort(), SILENT_MS)
    }
    // Timers stand still while the tab or the computer sleeps, but the time of day does not.
    const check = () => Date.now() - heardAtMs > SILENT_MS && stop.abort()
    const checks = setInterval(check, 250)
    document.addEventListener('visibilitychange', check, { signal: stop.signal })
    expectMore()
    try {
      // A request must not inherit a password from the page's URL.
      const url = new URL('events', location.origin + location.pathname)
      const response = await fetch(url, { signal: stop.signal, cache: 'no-store', headers: { accept: 'text/event-stream' } })
      // A proxy may answer in the server's place.
      if (!response.ok) return await response.json().then(absence => (Object.hasOwn(ABSENCES, absence.state) ? absence : undefined))
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
      for (let rest = ''; ; ) {
        const { value, done } = await reader.read()
        check()
        if (done || stop.signal.aborted) return undefined
        const events = (rest + value).split('\\n\\n')
        rest = events.pop()
        if (events.length === 0) continue
        const overview = JSON.parse(events.at(-1).slice('data: '.length))
        expectMore()
        shownAtMs = heardAtMs
        if (gap) gaps.push({ ...gap, endMs: shownAtMs })
        gap = undefined
        show(overview)
      }
    } finally {
      stop.abort()
      clearTimeout(deadline)
      clearInterval(checks)
    }
  }

  async function follow() {
    for (;;) {
      const beganAtMs = Date.now()
      const absence = await listen().catch(() => undefined)
      const since = shownAtMs === undefined ? '' : \`Its last news is from \${timeText(shownAtMs)}. \`
      showAbsence(absence ?? { state: 'lost', details: [\`\${since}It keeps trying. Meanwhile, open the page of another member.\`] })
      // A tab that has only slept connects again at once.
      if (shownAtMs >= beganAtMs && Date.now() - beganAtMs > RETRY_MS) continue
      if (shownAtMs !== undefined) gap ??= { atMs: shownAtMs, text: 'this page had no news from its server', isStall: true }
      await new Promise(resolve => setTimeout(resolve, RETRY_MS))
    }
  }
  follow()
</script>
</html>
`
