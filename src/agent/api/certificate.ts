/**
 * The API's TLS certificate. Its files are reloaded when they change, so a renewal tool does not
 * have to notify the agent.
 */
import { createFinding, describeFinding } from '../../cluster/reports/finding.js'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:https'
import { createSecureContext } from 'node:tls'
import type { Millis } from '../../base/machine.js'
import { msg, setting } from '../../base/message.js'
import { wallTime } from '../system/clock.js'
import type { LogLevel } from '../events/saying.js'
import type { Findings } from '../health/own-findings.js'
import { errorText } from '../../base/thrown.js'
import { OperatorError } from '../failure.js'
import { FileWatch } from '../system/file-watch.js'
import { textOf } from '../../client/text-file.js'

/** The paths of the certificate and of its private key, both as PEM. */
export interface CertificateFiles {
  readonly apiCert: string
  readonly apiKey: string
}

interface Pair {
  readonly cert: Buffer
  readonly key: Buffer
}

const DAY: Millis = 86_400_000
/**
 * Expiry warnings are logged daily for the last 14 days. A short-lived certificate is warned about
 * only in the last quarter of its lifetime, since it is normally renewed before then.
 */
const SOON: Millis = 14 * DAY
const LAST_PART = 1 / 4
const UNMATCHED = 'the private key and the certificate have different key types'
const HANDSHAKE: Millis = 5000

/** A loaded certificate that creates HTTPS servers and updates them on renewal. */
export type Certificate = Awaited<ReturnType<typeof openCertificate>>

/**
 * Loads the certificate and its key, and watches both files.
 *
 * @throws {OperatorError} certificate.refused
 */
export async function openCertificate(
  files: CertificateFiles,
  say: (level: LogLevel, text: string) => void,
  now = wallTime,
) {
  let pair = await pairIn(files)
  /** The API's servers: at most two, because `localhost` has two addresses. */
  const servers = new Set<Server>()
  let findings: Findings | undefined
  /** The last problem and expiry warning logged, so that repeated reloads do not log them again. */
  let [said, ending] = ['', '']

  const endOf = (): number => Date.parse(new X509Certificate(pair.cert).validTo)

  const warnOfEnd = (): void => {
    if (findings === undefined) return
    const end = endOf()
    const life = end - Date.parse(new X509Certificate(pair.cert).validFrom)
    const left = end - now()
    if (left > Math.min(SOON, life * LAST_PART)) {
      findings.over('certificate.ends')
      return
    }
    const finding = createFinding('certificate.ends', {
      file: files.apiCert,
      expiresOn: new Date(end).toISOString().slice(0, 10),
      daysLeft: Math.floor(left / DAY),
    })
    findings.tell(finding)
    if (finding.what !== ending)
      say(finding.grave ? 'error' : 'warn', describeFinding(finding).text)
    ending = finding.what
  }

  const complain = ({ message, next }: OperatorError): void => {
    const evidence = { error: message, hasPrevious: isMatching(pair) }
    const finding = createFinding('certificate.refused', evidence, [next])
    if (finding.what !== said) say('error', `${finding.what}.`)
    said = finding.what
    findings?.tell(finding)
  }

  const look = async (): Promise<void> => {
    try {
      const next = await pairIn(files)
      if (!isMatching(next)) throw unusable(files, UNMATCHED)
      const isSame = next.cert.equals(pair.cert) && next.key.equals(pair.key)
      pair = next
      if (!isSame) {
        for (const server of servers) server.setSecureContext(pair)
        say('info', `Reloaded the API's TLS certificate from ${files.apiCert}.`)
      }
      said = ''
      findings?.over('certificate.refused')
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error
      complain(error)
    }
    warnOfEnd()
  }
  const watch = new FileWatch([files.apiCert, files.apiKey], () => void look())

  return {
    /** Starts reporting expiry and other problems to the log and the doctor. */
    begin: (to: Findings): void => {
      findings = to
      // A mismatch is only reported, not fatal at startup, because released versions start with
      // such a pair.
      if (!isMatching(pair)) complain(unusable(files, UNMATCHED))
      warnOfEnd()
    },
    /** The expiry time, in epoch milliseconds. */
    get end() {
      return endOf()
    },
    /** Creates an HTTPS server that uses this certificate. */
    serve: (): Server => {
      const options = { ...pair, minVersion: 'TLSv1.2', handshakeTimeout: HANDSHAKE } as const
      const server = createServer(options)
      servers.add(server)
      return server
    },
    close: () => watch.close(),
  }
}

/**
 * Reads a PEM file. If it cannot be decoded as text, the raw bytes are returned, because OpenSSL
 * may still find the PEM block.
 */
async function pemIn(path: string): Promise<Buffer> {
  const bytes = await readFile(path)
  try {
    return Buffer.from(textOf(bytes))
  } catch {
    return bytes
  }
}

async function pairIn({ apiCert, apiKey }: CertificateFiles): Promise<Pair> {
  if (apiCert === '' || apiKey === '')
    throw new OperatorError(
      'certificate.refused',
      apiCert === ''
        ? 'A TLS private key is set, but no certificate.'
        : 'A TLS certificate is set, but no private key.',
      msg`Set both ${setting('apiCert')} and ${setting('apiKey')}.`,
    )
  try {
    const pair = { cert: await pemIn(apiCert), key: await pemIn(apiKey) }
    // Throws in the middle of a renewal, when the key is already replaced but the certificate is
    // not.
    createSecureContext(pair)
    return pair
  } catch (error) {
    throw unusable({ apiCert, apiKey }, errorText(error), error)
  }
}

/**
 * OpenSSL compares a key only with a certificate of the same type, so it would accept an RSA key
 * with an ECDSA certificate.
 */
function isMatching({ cert, key }: Pair): boolean {
  return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))
}

function unusable(
  { apiCert, apiKey }: CertificateFiles,
  why: string,
  cause?: unknown,
): OperatorError {
  return new OperatorError(
    'certificate.refused',
    `Cannot load the TLS certificate ${apiCert} with the private key ${apiKey}: ${why}.`,
    'Check that both are PEM files, that the key matches the ' +
      "certificate, and that the agent's user can read them.",
    cause,
  )
}
