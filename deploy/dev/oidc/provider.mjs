// @ts-check
// The provider's development login accepts any password. A user is in the group of the same name.

/** @type {string[]} */
const [library, port, redirect] = globalThis.process.argv.slice(2);
const { default: Provider } = await import(library);

const provider = new Provider(`http://localhost:${port}`, {
  clients: [{ client_id: 'signalbox', client_secret: 'secret', redirect_uris: [redirect] }],
  pkce: { required: () => true },
  claims: { email: ['email'], profile: ['groups'] },
  /** @type {(context: object, id: string) => object} */
  findAccount: (_, id) => ({ accountId: id, claims: () => ({ sub: id, email: `${id}@example.org`, groups: [id] }) }),
});

/** @type {(context: {set: (name: string, value: string) => void}, next: () => Promise<void>) => Promise<void>} */
const blockWebFonts = (context, next) => {
  context.set('Content-Security-Policy', "default-src 'self' 'unsafe-inline'");
  return next();
};
provider.use(blockWebFonts);
provider.listen(Number(port), '127.0.0.1');

export {};
