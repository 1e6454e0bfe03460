import { shop } from './shop.js'

// Otherwise `next build` would render the page, and join the group.
export const dynamic = 'force-dynamic'

export default async function Page() {
  const { notes } = await shop()
  return <p>{notes.get('today') ?? 'No note'}</p>
}
