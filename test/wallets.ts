/** Wallets for tests, which sign like real ones. */
import { ed25519 } from '@noble/curves/ed25519.js'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'

const BASE58 = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'

export function toBase58(bytes: Uint8Array) {
  let text = ''
  for (let rest = BigInt(`0x${Buffer.from(bytes).toString('hex')}`); rest > 0n; rest /= 58n) {
    text = BASE58[Number(rest % 58n)] + text
  }
  return '1'.repeat([...bytes].findIndex((byte) => byte !== 0)) + text
}

export function ethereumWallet(secret = secp256k1.utils.randomSecretKey()) {
  const publicKey = secp256k1.getPublicKey(secret, false)
  const address = `0x${Buffer.from(keccak_256(publicKey.subarray(1)).subarray(-20)).toString('hex')}`
  const sign = (text: string, { v = 27, highS = false } = {}) => {
    const message = Buffer.from(text)
    const hash = keccak_256(
      Buffer.concat([Buffer.from(`\x19Ethereum Signed Message:\n${message.length}`), message]),
    )
    const bytes = secp256k1.sign(hash, secret, { prehash: false, format: 'recovered' })
    const { r, s } = secp256k1.Signature.fromBytes(bytes, 'recovered')
    const hex = (value: bigint) => value.toString(16).padStart(64, '0')
    const [bit = 0] = bytes
    const recovery = highS ? 1 - bit : bit
    const shownS = highS ? secp256k1.Point.CURVE().n - s : s
    return `0x${hex(r)}${hex(shownS)}${(recovery + v).toString(16).padStart(2, '0')}`
  }
  return { address, sign, publicKey: `0x${Buffer.from(publicKey).toString('hex')}` }
}

export function solanaWallet(secret = ed25519.utils.randomSecretKey()) {
  const address = toBase58(ed25519.getPublicKey(secret))
  const sign = (message: string) => Buffer.from(ed25519.sign(Buffer.from(message), secret)).toString('base64')
  return { address, sign }
}
