/**
 * The API's TLS certificate. Its files are reloaded when they change, so a renewal tool does not
 * have to notify the agent.
 */
import { createFinding, describeFinding } from '../../../reports/finding.ts'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:https'
import { createSecureContext } from 'node:tls'
import type { Millis } from '../../../base/machine.ts'
import { msg, setting } from '../../../base/text/message.ts'
import type { Certificate } from '../../../agent/api/api-security.ts'
import { wallTime } from '../../../agent/system/clock.ts'
import type { LogLevel } from '../../../agent/events/event-types.ts'
import type { FindingReporter } from '../../../agent/health/local-findings.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import { OperatorError } from '../../../agent/failure.ts'
import { FileWatch } from '../../../agent/system/file-watch.ts'
import { decodeTextFile } from '../../../client/text-encoding.ts'
import type { Scope } from '../../../agent/system/scope.ts'

/** The paths of the certificate and of its private key, both as PEM. */
export interface CertificateFiles {
  readonly apiCert: string
  readonly apiKey: string
}

type LogFunction = (level: LogLevel, text: string) => void

interface PemPair {
  readonly cert: Buffer
  readonly key: Buffer
}

const DAY_MS: Millis = 86_400_000
/**
 * Expiry warnings are logged daily for the last 14 days. A short-lived certificate is warned about
 * only in the last quarter of its lifetime, since it is normally renewed before then.
 */
const EXPIRY_WARNING_MS: Millis = 14 * DAY_MS
const EXPIRY_WARNING_LIFETIME_FRACTION = 1 / 4
const KEY_TYPE_MISMATCH = 'the private key and the certificate have different key types'
const HANDSHAKE_TIMEOUT_MS: Millis = 5000

/**
 * Loads the certificate and its key, and watches both files.
 *
 * @throws {OperatorError} certificate.refused
 */
export async function openCertificate(
  scope: Scope,
  files: CertificateFiles,
  log: LogFunction,
  now = wallTime,
): Promise<Certificate> {
  return new WatchedCertificate(scope, files, await readPemPair(files), log, now)
}

class WatchedCertificate implements Certificate {
  private readonly files: CertificateFiles
  private readonly log: LogFunction
  private readonly now: () => number
  private readonly watch: FileWatch
  private pair: PemPair
  /** The API's servers: at most two, because `localhost` has two addresses. */
  private readonly servers = new Set<Server>()
  private findings: FindingReporter | undefined
  /** The last problem and expiry warning logged, so that repeated reloads do not log them again. */
  private lastProblem = ''
  private lastExpiryWarning = ''

  constructor(
    scope: Scope,
    files: CertificateFiles,
    pair: PemPair,
    log: LogFunction,
    now: () => number,
  ) {
    this.files = files
    this.pair = pair
    this.log = log
    this.now = now
    this.watch = new FileWatch(scope, [files.apiCert, files.apiKey], () => this.reload())
  }

  get expiresAt(): number {
    return Date.parse(new X509Certificate(this.pair.cert).validTo)
  }

  startReporting(findings: FindingReporter): void {
    this.findings = findings
    // A mismatch is only reported, not fatal at startup, because released versions start with such
    // a pair.
    if (!keyMatchesCertificate(this.pair))
      this.reportProblem(createCertificateError(this.files, KEY_TYPE_MISMATCH))
    this.checkExpiry()
  }

  createServer(): Server {
    const server = createServer({
      ...this.pair,
      minVersion: 'TLSv1.2',
      handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
    })
    this.servers.add(server)
    return server
  }

  close(): void {
    this.watch.close()
  }

  private checkExpiry(): void {
    if (this.findings === undefined) return
    const { expiresAt } = this
    const lifetime = expiresAt - Date.parse(new X509Certificate(this.pair.cert).validFrom)
    const remaining = expiresAt - this.now()
    if (remaining > Math.min(EXPIRY_WARNING_MS, lifetime * EXPIRY_WARNING_LIFETIME_FRACTION)) {
      this.findings.clear('certificate.ends')
      return
    }
    const finding = createFinding('certificate.ends', {
      file: this.files.apiCert,
      expiresOn: new Date(expiresAt).toISOString().slice(0, 10),
      daysLeft: Math.floor(remaining / DAY_MS),
    })
    this.findings.report(finding)
    if (finding.what !== this.lastExpiryWarning)
      this.log(finding.grave ? 'error' : 'warn', describeFinding(finding).text)
    this.lastExpiryWarning = finding.what
  }

  private reportProblem({ message, next }: OperatorError): void {
    const evidence = { error: message, hasPrevious: keyMatchesCertificate(this.pair) }
    const finding = createFinding('certificate.refused', evidence, [next])
    if (finding.what !== this.lastProblem) this.log('error', `${finding.what}.`)
    this.lastProblem = finding.what
    this.findings?.report(finding)
  }

  private async reload(): Promise<void> {
    try {
      const next = await readPemPair(this.files)
      if (!keyMatchesCertificate(next)) throw createCertificateError(this.files, KEY_TYPE_MISMATCH)
      const isSame = next.cert.equals(this.pair.cert) && next.key.equals(this.pair.key)
      this.pair = next
      if (!isSame) {
        for (const server of this.servers) server.setSecureContext(this.pair)
        this.log('info', `Reloaded the API's TLS certificate from ${this.files.apiCert}.`)
      }
      this.lastProblem = ''
      this.findings?.clear('certificate.refused')
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error
      this.reportProblem(error)
    }
    this.checkExpiry()
  }
}

/**
 * Reads a PEM file. If it cannot be decoded as text, the raw bytes are returned, because OpenSSL
 * may still find the PEM block.
 */
async function readPemFile(path: string): Promise<Buffer> {
  const bytes = await readFile(path)
  try {
    return Buffer.from(decodeTextFile(bytes))
  } catch {
    return bytes
  }
}

/** @throws {OperatorError} certificate.refused */
export async function readPemPair({ apiCert, apiKey }: CertificateFiles): Promise<PemPair> {
  if (apiCert === '' || apiKey === '')
    throw new OperatorError(
      'certificate.refused',
      apiCert === ''
        ? 'A TLS private key is set, but no certificate.'
        : 'A TLS certificate is set, but no private key.',
      msg`Set both ${setting('apiCert')} and ${setting('apiKey')}.`,
    )
  try {
    const pair = { cert: await readPemFile(apiCert), key: await readPemFile(apiKey) }
    // Throws in the middle of a renewal, when the key is already replaced but the certificate is
    // not.
    createSecureContext(pair)
    return pair
  } catch (error) {
    throw createCertificateError({ apiCert, apiKey }, errorMessage(error), error)
  }
}

/**
 * OpenSSL compares a key only with a certificate of the same type, so it would accept an RSA key
 * with an ECDSA certificate.
 */
function keyMatchesCertificate({ cert, key }: PemPair): boolean {
  return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))
}

function createCertificateError(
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
