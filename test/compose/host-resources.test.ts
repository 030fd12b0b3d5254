/** Keeps `agent --check` in step with the systemd unit. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { SERVICE_DIRECTORIES } from '../../src/compose/host-resources.ts'

const PARENTS = { State: '/var/lib', Logs: '/var/log', Runtime: '/run' }

test('the directories that need not exist yet are those that systemd creates', () => {
  const unit = readFileSync('deploy/murmur.service', 'utf8')
  const created = Object.entries(PARENTS).map(
    ([kind, parent]) => `${parent}/${new RegExp(`^${kind}Directory=(.*)$`, 'm').exec(unit)?.[1]}`,
  )
  expect(SERVICE_DIRECTORIES).toEqual(created)
})
