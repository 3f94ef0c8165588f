/** Keeps a process of https-cluster.ts on loopback: ports 80 and 443 become free ones, and DNS is not asked for `.test`. */
const dns = require('node:dns')
const { Server } = require('node:net')

const { ports = {}, hosts } = JSON.parse(process.env.HTTPS_CLUSTER)
const { listen } = Server.prototype
Server.prototype.listen = function (...args) {
  const port = ports[args[0]?.port ?? args[0]]
  if (port === undefined) return listen.apply(this, args)
  return listen.call(
    this,
    port,
    '127.0.0.1',
    args.find((one) => typeof one === 'function'),
  )
}
const { lookup } = dns
dns.lookup = (host, ...rest) => lookup(host.endsWith('.test') ? '127.0.0.1' : host, ...rest)
const promised = dns.promises.lookup
dns.promises.lookup = async (host, options) => {
  if (host.endsWith('.test') && !hosts.includes(host)) throw new Error(`ENOTFOUND ${host}`)
  return await promised(hosts.includes(host) ? '127.0.0.1' : host, options)
}
require('node:module').syncBuiltinESMExports()
