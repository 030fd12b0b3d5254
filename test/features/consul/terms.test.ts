/** Tests the history of primary terms, including hosts with skewed clocks. */
import { expect, test } from '@jest/globals'
import { EMPTY_DOCUMENT, serializeDocument } from '../../../src/features/consul/agent/document.ts'
import type { ConsulDocument, ConsulEntry } from '../../../src/features/consul/agent/document.ts'
import { UNRESERVED_BYTES } from '../../../src/features/consul/agent/capacity.ts'
import { updateTerms } from '../../../src/features/consul/agent/terms.ts'

const MINUTE = 60_000

/**
 * Returns the document after a host has recorded a new primary, or none, at its local time `now`.
 */
function withPrimary(
  before: ConsulDocument,
  primary: string | undefined,
  now: number,
  lastRenewedAt?: number,
): ConsulDocument {
  const value = Buffer.from(primary ?? '').toString('base64')
  const entry = { value, session: 's', flags: 0, created: 1, modified: 1, locks: 1 }
  const keys = new Map(primary === undefined ? [] : [['service/shop/leader', entry]])
  return updateTerms(
    before,
    { ...before, keys },
    { host: 'h', now, lastRenewedAt: lastRenewedAt ?? null },
  )
}

test('a term ended by a host with a slow clock does not end before it began', () => {
  const withFirstTerm = withPrimary(EMPTY_DOCUMENT, 'pg1', 10 * MINUTE)
  const { terms } = withPrimary(withFirstTerm, undefined, 8 * MINUTE, 7 * MINUTE)
  // The gap between last renewal and end was measured on one clock, so its length is preserved.
  expect(terms).toMatchObject([{ since: 10 * MINUTE, until: 10 * MINUTE, heard: 9 * MINUTE }])
})

test('a term begun by a host with a slow clock does not overlap the previous term', () => {
  const ended = withPrimary(withPrimary(EMPTY_DOCUMENT, 'pg1', MINUTE), undefined, 10 * MINUTE)
  const { terms } = withPrimary(ended, 'pg2', 8 * MINUTE)
  expect(terms).toMatchObject([
    { primary: 'pg2', since: 10 * MINUTE, until: null },
    { primary: 'pg1', since: MINUTE, until: 10 * MINUTE },
  ])
})

test('the same scope in different namespaces counts as different databases', () => {
  const leader = (name: string): ConsulEntry => ({
    value: Buffer.from(name).toString('base64'),
    session: 's',
    flags: 0,
    created: 1,
    modified: 1,
    locks: 1,
  })
  const keys = new Map([
    ['service/shop/leader', leader('pg1')],
    ['staging/shop/leader', leader('pg7')],
    ['shop/leader', leader('pg9')],
  ])
  const observer = { host: 'h', now: MINUTE, lastRenewedAt: null }
  const { terms } = updateTerms(EMPTY_DOCUMENT, { ...EMPTY_DOCUMENT, keys }, observer)
  expect(terms).toMatchObject([
    { namespace: '', database: 'shop', primary: 'pg9' },
    { namespace: 'staging', database: 'shop', primary: 'pg7' },
    { namespace: 'service', database: 'shop', primary: 'pg1' },
  ])
})

test('a term stored without a namespace by an earlier release is ended by the next term', () => {
  const withFirstTerm = withPrimary(EMPTY_DOCUMENT, 'pg1', MINUTE)
  const stored = withFirstTerm.terms.map(({ namespace: _, ...term }) => term)
  const { terms } = withPrimary({ ...withFirstTerm, terms: stored }, 'pg2', 2 * MINUTE)
  expect(terms).toMatchObject([
    { namespace: 'service', primary: 'pg2', until: null },
    { namespace: 'service', primary: 'pg1', until: 2 * MINUTE },
  ])
})

/**
 * Returns the document after Patroni has written a key with its session, or deleted it if `text` is
 * omitted.
 */
function withSessionKey(before: ConsulDocument, key: string, text?: string): ConsulDocument {
  const keys = new Map(before.keys)
  const entry = { session: 's', flags: 0, created: 1, modified: 1, locks: 1 }
  if (text === undefined) keys.delete(key)
  else keys.set(key, { ...entry, value: btoa(text) })
  return updateTerms(
    before,
    { ...before, keys },
    { host: 'h'.repeat(36), now: MINUTE, lastRenewedAt: null },
  )
}

test('the terms of removed databases do not fill the store', () => {
  let document = withPrimary(withPrimary(EMPTY_DOCUMENT, 'pg1', 1), 'pg2', 2)
  for (let run = 0; run < 1500; run++) {
    const key = `service/trial-${run}/leader`
    document = withSessionKey(withSessionKey(document, key, 'pg1'), key)
  }
  expect(serializeDocument(document).length).toBeLessThan(UNRESERVED_BYTES / 10)
  expect(document.terms[0]).toMatchObject({ database: 'trial-1499' })
  expect(document.terms.filter(({ database }) => database === 'shop')).toHaveLength(2)
})

test('a member named "leader" and a database named "members" are parsed correctly', () => {
  const member = withSessionKey(EMPTY_DOCUMENT, 'service/shop/members/leader', '{"role":"replica"}')
  const { terms } = withSessionKey(member, 'service/members/leader', 'pg1')
  expect(terms).toMatchObject([{ database: 'members', primary: 'pg1' }])
})
