import { lock } from 'tutti/lock'
import { shop } from '../shop.js'

export async function PUT(request) {
  const { group, notes } = await shop()
  const text = await request.text()
  await lock(group, 'note', () => notes.set('today', text))
  return Response.json({ members: group.view.members.length })
}
