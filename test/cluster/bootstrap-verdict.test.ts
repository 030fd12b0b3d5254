/** Records the outcome of each observation for each trigger, so that every change of the rule is deliberate. */
import { expect, test } from '@jest/globals'
import {
  OBSERVATION_KINDS,
  TRIGGERS,
  judgeBootstrap,
  type ObservationKind,
} from '../../src/cluster/bootstrap-verdict.ts'

/**
 * One letter for each of `TRIGGERS`: bootstrap, wait, yield (wait, and withdraw the offer) or refuse.
 * After a slash come those for an ephemeral agent, if they differ. For 0.12.0, `w` stands for both ways
 * to wait, and a dot for a combination that no agent observed.
 */
const OUTCOMES: Record<ObservationKind, { readonly in0120: string; readonly now: string }> = {
  replace: { in0120: '..r..', now: 'bbrbb' },
  'standing-new': { in0120: '..r../..b..', now: 'bbrbb/bbbbb' },
  predecessor: { in0120: '..b..', now: 'bbwbb' },
  occupied: { in0120: '..b..', now: 'bbrbb' },
  'known-ring': { in0120: 'wwwrr', now: 'wwwrr' },
  'remembered-ring': { in0120: 'wbwb.', now: 'wbwbb' },
  vote: { in0120: '...r.', now: 'wwwrr' },
  'former-member': { in0120: 'bbrrr', now: 'yyrrr' },
  'former-ring': { in0120: 'bbrbb', now: 'bbrbb' },
  'was-member': { in0120: 'wb.bb', now: 'ybybb' },
  'peer-ring': { in0120: 'wb.bb', now: 'ywrrr' },
  'earlier-peer': { in0120: 'wb.bb', now: 'ybybb' },
  rival: { in0120: 'rr.bb', now: 'rrrrr' },
  'hidden-peer': { in0120: 'bb.bb', now: 'rrrrr/yyrrr' },
  'stored-ring': { in0120: 'wb.bb', now: 'yyrrr' },
  'stored-rival': { in0120: 'bb.bb', now: 'rrrrr' },
  token: { in0120: 'bb.bb', now: 'bbbrr' },
  'tie-breaker': { in0120: 'rrrrr', now: 'rrrrr' },
  standby: { in0120: 'wwrrr', now: 'yyrrr' },
  'unmet-seed': { in0120: 'wb.bb/bb.bb', now: 'wbbrb/bbbrb' },
}

const REQUESTS = TRIGGERS.flatMap((trigger) =>
  [false, true].map((isEphemeral) => ({ trigger, isEphemeral })),
)

test.each(OBSERVATION_KINDS)(
  'the observation %s has its recorded outcomes, and stops some bootstrap',
  (kind) => {
    const [disk = '', ephemeral = disk] = OUTCOMES[kind].now.split('/')
    const judge = (isEphemeral: boolean): string =>
      TRIGGERS.map((trigger) => {
        const { action, keepsOffer } = judgeBootstrap({ trigger, isEphemeral }, [{ kind }])
        return action === 'wait' && !keepsOffer ? 'y' : action[0]
      }).join('')
    expect([judge(false), judge(true)]).toEqual([disk, ephemeral])
    expect(disk).toMatch(/[wyr]/)
  },
)

test('a second observation never lifts a wait, a refusal or a withdrawn offer, in whichever order it comes', () => {
  const observations = OBSERVATION_KINDS.map((kind) => ({ kind }))
  const pairs = observations.flatMap((a) => observations.map((b) => ({ a, b })))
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

test.each(REQUESTS)('without observations, %j bootstraps', (request) => {
  expect(judgeBootstrap(request, [])).toEqual({ action: 'bootstrap', keepsOffer: true })
})
