/**
 * The certificate of the API, for HTTPS. Its files are read again when they change: a tool that renews them
 * need not tell the agent.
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
 * A warning comes each day from 14 days before the end on, and of a short life only in the last quarter: such
 * certificates are renewed before that.
 */
const SOON: Millis = 14 * DAY
const LAST_PART = 1 / 4
const UNMATCHED = 'the private key and the certificate have different key types'
/** Longest that the handshake of a client may take. */
const HANDSHAKE: Millis = 5000

/** A certificate that serves an API. */
export type Certificate = Awaited<ReturnType<typeof openCertificate>>

/** @throws {OperatorError} certificate.refused */
export async function openCertificate(
  files: CertificateFiles,
  say: (level: LogLevel, text: string) => void,
  now = wallTime,
) {
  let pair = await pairIn(files)
  /** The servers of one API: at most two, for `localhost` has two addresses. */
  const servers = new Set<Server>()
  let findings: Findings | undefined
  /** The last complaint about the files, which are read again and again, and the last warning of the end. */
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
    /** From now on the log and the doctor are told when it ends. */
    begin: (to: Findings): void => {
      findings = to
      // No error at the start, for released agents started so.
      if (!isMatching(pair)) complain(unusable(files, UNMATCHED))
      warnOfEnd()
    },
    /** When the certificate ends, in epoch milliseconds. */
    get end() {
      return endOf()
    },
    /** A server that speaks by it. */
    serve: (): Server => {
      const options = { ...pair, minVersion: 'TLSv1.2', handshakeTimeout: HANDSHAKE } as const
      const server = createServer(options)
      servers.add(server)
      return server
    },
    close: () => watch.close(),
  }
}

/** Reads a PEM file. Bytes that are no text go to OpenSSL as they are: it may still find the lines that it needs. */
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
    // Throws amid a renewal, when the key is new and the certificate is not: they do not belong together yet.
    createSecureContext(pair)
    return pair
  } catch (error) {
    throw unusable({ apiCert, apiKey }, errorText(error), error)
  }
}

/** OpenSSL compares a key only with a certificate of its own kind: it takes one of RSA beside one of ECDSA. */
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
