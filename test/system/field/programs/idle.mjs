// A member whose application reads nothing. It has no listener at all, because a listener for views alone would drop the messages.
import { join } from 'tutti'

await join('lab', { name: JSON.parse(process.argv[2]).name, secret: process.env.TUTTI_SECRET ?? false })
