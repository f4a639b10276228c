// The agent's protocol (agent/agent.go) for clients in JavaScript.
'use strict'

const fs = require('node:fs')
const readline = require('node:readline')

// NoFeature says that the client has no such feature.
class NoFeature extends Error {}

const lines = readline.createInterface({ input: process.stdin })

// left resolves when the standard input ends.
const left = new Promise(resolve => lines.once('close', resolve))

const emit = (kind, event) => new Promise(resolve => process.stdout.write(JSON.stringify({ kind, ...event }) + '\n', resolve))

const plain = text => (text == null ? null : Buffer.from(text, 'base64'))

const coded = bytes => (bytes == null ? null : bytes.toString('base64'))

// tls returns the options of a TLS connection with the login, or undefined for plaintext.
function tls(login) {
  if (!login.ca) return undefined
  const pair = login.cert ? fs.readFileSync(login.cert) : undefined
  return { ca: fs.readFileSync(login.ca), cert: pair, key: pair }
}

function serve(operations) {
  lines.once('line', async line => {
    const job = JSON.parse(line)
    let done
    try {
      if (!operations[job.op]) throw new NoFeature('the client has no such feature')
      done = await operations[job.op](job)
    } catch (e) {
      done = { error: [e, ...(e.errors ?? [])].join(': '), none: e instanceof NoFeature }
    }
    await emit('done', done)
    process.exit(0) // a client's connections may outlive it
  })
}

module.exports = { NoFeature, left, emit, plain, coded, tls, serve }
