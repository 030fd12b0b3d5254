/** Two members find each other over an encrypted connection, share metadata, and leave. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createMembership } from 'murmuration-cluster/gossip'

const key = randomBytes(32)

await using ada = await createMembership({ name: 'ada', bind: '127.0.0.1:0', key })
ada.on('join', ({ name }) => console.log(`${name} joined`))
ada.on('update', ({ name, metadata }) => console.log(`${name} is now a ${metadata['role']}`))
ada.on('leave', ({ name }) => console.log(`${name} left`))
ada.on('failure', ({ name }) => console.log(`${name} failed`))

const seeds = [ada.self.address]
const bob = await createMembership({ name: 'bob', bind: '127.0.0.1:0', key, seeds })
await once(ada, 'join')

bob.setMetadata({ role: 'cache' })
await once(ada, 'update')
const names = ada.members().map(({ name }) => name)
console.log(`members: ${names.join(', ')}`)

await Promise.all([once(ada, 'leave'), bob.leave()])
