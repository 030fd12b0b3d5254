/** Factories for the invariant checks that apply to every gossip run. */
import { Agreement } from './agreement.js'
import { Audit } from './audit.js'
import { Authority } from './authority.js'
import { Bans } from './bans.js'
import type { Check } from './check.js'
import { Collection } from './collection.js'
import type { CheckContext } from './check-context.js'
import { OnlyTheLiving } from './life.js'
import { Memory } from './memory.js'
import { Monotone } from './monotone.js'
import { Patience } from './patience.js'
import { Precedence } from './precedence.js'
import { Promises } from './promises.js'
import { Resurrection } from './resurrection.js'
import { SelfBelief } from './self-belief.js'
import { Storm } from './storm.js'
import { Trust } from './trust.js'
import { WireCheck } from './wire.js'

export const properties: readonly ((context: CheckContext) => Check)[] = [
  (context) => new Resurrection(context),
  (context) => new Bans(context),
  (context) => new Collection(context),
  (context) => new Monotone(context),
  (context) => new Precedence(context),
  (context) => new OnlyTheLiving(context),
  (context) => new Authority(context),
  (context) => new Patience(context),
  (context) => new SelfBelief(context),
  (context) => new Promises(context),
  (context) => new Memory(context),
  (context) => new WireCheck(context),
  (context) => new Storm(context),
  (context) => new Trust(context),
  (context) => new Audit(context),
  (context) => new Agreement(context),
]
