import { noise, pureJsCrypto } from '@chainsafe/libp2p-noise'
import { Uint8ArrayList } from 'uint8arraylist'
import { expect, test } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { type Cipher, withNativeCipher } from '../../../../src/wire/noise/encryption.ts'

const encrypter = noise()({ logger: { forComponent: () => silentLogger } } as never)
const { crypto: own } = encrypter as unknown as { crypto: Cipher }
const { crypto: cipher } = withNativeCipher(encrypter) as unknown as { crypto: Cipher }
const key = Uint8Array.from({ length: 32 }, (_, i) => i)
const nonce = Uint8Array.from({ length: 12 }, (_, i) => 7 * i)
const textOf = (length: number): Uint8Array => Uint8Array.from({ length }, (_, i) => (31 * i) % 256)

test.for([0, 1, 599, 600, 1_200, 20_000, 65_519])(
  'native cipher - agrees with that of Noise on %i bytes',
  (length) => {
    const text = textOf(length)
    for (const ad of [new Uint8Array(0), key]) {
      const expected = pureJsCrypto.chaCha20Poly1305Encrypt(text, nonce, ad, key).subarray()
      expect(cipher.encrypt(text, nonce, ad, key).subarray()).toEqual(expected)
      const pieces = new Uint8ArrayList(text.subarray(0, length / 2), text.subarray(length / 2))
      const encrypted = cipher.encrypt(pieces as never, nonce, ad, key).subarray()
      expect(Buffer.compare(encrypted, expected)).toBe(0)
      const decrypted = cipher.decrypt(encrypted, nonce, ad, key).subarray()
      expect(Buffer.compare(decrypted, text)).toBe(0)
    }
  },
)

test('native cipher - replaces that of Noise', () => {
  expect(cipher.encrypt).not.toBe(own.encrypt)
  expect(cipher.decrypt).not.toBe(own.decrypt)
  expect(cipher).toMatchObject({ ...own, encrypt: cipher.encrypt, decrypt: cipher.decrypt })
})

test.for([undefined, {}, { encrypt: () => {} }, { chaCha20Poly1305Encrypt: () => {} }])(
  'native cipher - a Noise whose cipher is %o stays as it is',
  (crypto) => {
    const noise = { crypto } as never
    expect(withNativeCipher(noise)).toBe(noise)
    expect(noise).toEqual({ crypto })
  },
)

test('native cipher - refuses a record that was changed, or belongs elsewhere', () => {
  const ad = new Uint8Array(0)
  const encrypted = cipher.encrypt(textOf(2_000), nonce, ad, key).subarray()
  const decrypt = (bytes: Uint8Array, at = nonce): unknown => cipher.decrypt(bytes, at, ad, key)
  for (const place of [0, 1_999, 2_000, 2_015]) {
    const changed = Uint8Array.from(encrypted)
    changed[place] = (changed[place] ?? 0) ^ 1
    expect(() => decrypt(changed)).toThrow('unable to authenticate data')
  }
  expect(() => decrypt(encrypted, new Uint8Array(12))).toThrow('unable to authenticate data')
  expect(() => decrypt(encrypted.subarray(1))).toThrow('unable to authenticate data')
})
