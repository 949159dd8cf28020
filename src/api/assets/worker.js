// Shows pushes, sends the choices of their buttons, and says when the server cannot be reached. It keeps no incident.

/**
 * @typedef {object} Push
 * @property {{title: string, body: string, navigate: string, tag: string}} notification
 * @property {boolean} loud
 * @property {?string} answer Where buttons post their choice.
 * @property {[string, string][]} buttons The choice and the label of each.
 */

const worker = /** @type {ServiceWorkerGlobalScope} */ (/** @type {unknown} */ (self));
const { scope } = worker.registration;
const OFFLINE = `${scope}offline`;
const TIMEOUT_MS = 15000;

/** @type {(title: string, options: object) => Promise<void>} */
const show = (title, options) => worker.registration.showNotification(title, { icon: `${scope}icon.png`, ...options });

/** @param {?PushMessageData} data */
async function showPush(data) {
  try {
    /** @type {Push} */
    const push = data?.json();
    const { title, body, tag } = push.notification;
    const actions = push.answer ? push.buttons.map(([action, label]) => ({ action, title: label })) : [];
    await show(title, { body, tag, actions, data: push, renotify: true, requireInteraction: push.loud });
  } catch {
    // Browsers end a subscription whose pushes show nothing.
    await show('pd has a message for you', {});
  }
}

/** @type {(push: Push, choice: string) => Promise<void>} */
async function answer(push, choice) {
  const body = new URLSearchParams({ choice, sure: 'yes' });
  const options = /** @type {const} */ ({ method: 'POST', body, credentials: 'omit' });
  const reply = await fetch(push.answer ?? '', { ...options, signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(() => null);
  if (reply?.ok) return;
  const { title, tag } = push.notification;
  const why = reply ? (await reply.text()).slice(0, 200) : 'No answer from pd.';
  const failure = choice === 'acknowledge' ? 'NOT acknowledged' : 'NOT done';
  await show(`${failure}: tap to open`, { body: `${why}\n${title}`, tag, data: push, renotify: true, requireInteraction: true });
}

worker.addEventListener('install', (event) => {
  worker.skipWaiting();
  event.waitUntil(caches.open('pd').then((cache) => cache.add(OFFLINE)));
});

worker.addEventListener('fetch', (event) => {
  if (event.request.mode !== 'navigate') return;
  event.respondWith(fetch(event.request).catch(async () => (await caches.match(OFFLINE)) ?? Response.error()));
});

worker.addEventListener('push', (event) => event.waitUntil(showPush(event.data)));

worker.addEventListener('notificationclick', (event) => {
  /** @type {?Push} */
  const push = event.notification.data;
  event.notification.close();
  event.waitUntil(push && event.action ? answer(push, event.action) : worker.clients.openWindow(push?.notification.navigate ?? scope));
});
