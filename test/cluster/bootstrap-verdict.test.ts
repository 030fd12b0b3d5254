/** Records the outcome of each fact for each intent, so that every change of the rule is deliberate. */
import { expect, test } from '@jest/globals'
import {
  FACT_KINDS,
  INTENTS,
  judgeBootstrap,
  type FactKind,
} from '../../src/cluster/bootstrap-verdict.js'

/**
 * One letter for each of `INTENTS`: bootstrap, wait or refuse. After a slash come those for an ephemeral
 * agent, if they differ. A dot stands for a combination that no agent observes.
 */
const OUTCOMES: Record<FactKind, { readonly in0120: string; readonly now?: string }> = {
  replace: { in0120: '..r..' },
  'standing-new': { in0120: '..r../..b..' },
  predecessor: { in0120: '..b..', now: '..w..' },
  occupied: { in0120: '..b..', now: '..r..' },
  'known-ring': { in0120: 'wwwrr' },
  'remembered-ring': { in0120: 'wbwb.' },
  vote: { in0120: '...r.' },
  'former-member': { in0120: 'bbrrr', now: 'wwrrr' },
  'former-ring': { in0120: 'bbrbb' },
  'was-member': { in0120: 'wb.bb' },
  'peer-ring': { in0120: 'wb.bb', now: 'ww.rr' },
  'earlier-peer': { in0120: 'wb.bb' },
  rival: { in0120: 'rr.bb', now: 'rr.rr' },
  'hidden-peer': { in0120: 'bb.bb', now: 'rr.rr/ww.rr' },
  'stored-ring': { in0120: 'wb.bb', now: 'ww.rr' },
  'stored-rival': { in0120: 'bb.bb', now: 'rr.rr' },
  token: { in0120: 'bb.bb', now: 'bb.rr' },
  'unmet-seed': { in0120: 'wb.br/bb.br' },
}

const REQUESTS = INTENTS.flatMap((intent) =>
  [false, true].map((isEphemeral) => ({ intent, isEphemeral })),
)

test.each(FACT_KINDS)('the fact %s has its recorded outcomes, and stops some bootstrap', (kind) => {
  const { in0120, now = in0120 } = OUTCOMES[kind]
  const [disk = '', ephemeral = disk] = now.split('/')
  const judge = (isEphemeral: boolean): string =>
    INTENTS.map((intent, index) =>
      disk[index] === '.' ? '.' : judgeBootstrap({ intent, isEphemeral }, [{ kind }]).action[0],
    ).join('')
  expect([judge(false), judge(true)]).toEqual([disk, ephemeral])
  expect(disk).toMatch(/[wr]/)
})

test('a second fact never lifts a wait, a refusal or a withdrawn offer, in whichever order it comes', () => {
  const facts = FACT_KINDS.map((kind) => ({ kind }))
  const pairs = facts.flatMap((a) => facts.map((b) => ({ a, b })))
  const violations = REQUESTS.flatMap((request) =>
    pairs.filter(({ a, b }) => {
      const alone = judgeBootstrap(request, [a])
      const both = judgeBootstrap(request, [a, b])
      return (
        (alone.action !== 'bootstrap' && both.action === 'bootstrap') ||
        (!alone.keepsOffer && both.keepsOffer) ||
        both.reason !== judgeBootstrap(request, [b, a]).reason
      )
    }),
  )
  expect(violations).toEqual([])
})

test.each(REQUESTS)('without facts, %j bootstraps', (request) => {
  expect(judgeBootstrap(request, [])).toEqual({ action: 'bootstrap', keepsOffer: true })
})

test.each([
  { kind: 'peer-ring', intent: 'together', keepsOffer: true },
  { kind: 'peer-ring', intent: 'alone', keepsOffer: false },
  { kind: 'former-member', intent: 'together', keepsOffer: false },
  { kind: 'stored-ring', intent: 'together', keepsOffer: false },
] as const)('after $kind, others may count on a node that asks $intent: $keepsOffer', (row) => {
  const { kind, intent, keepsOffer } = row
  expect(judgeBootstrap({ intent }, [{ kind }])).toMatchObject({ action: 'wait', keepsOffer })
})
