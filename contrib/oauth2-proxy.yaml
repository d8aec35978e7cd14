# Signs users in to the dashboard; see docs/guide/dashboard.md. It needs oauth2-proxy 7.15, because
# the alpha format changes between versions. Put TLS in front, set the variables
# below and OAUTH2_PROXY_COOKIE_SECRET, and name the domain of your staff:
#   oauth2-proxy --alpha-config=oauth2-proxy.yaml --email-domain=example.com --skip-provider-button
server:
  bindAddress: 127.0.0.1:4180
providers:
  - id: staff
    provider: oidc
    clientID: ${OIDC_CLIENT_ID}
    clientSecret: ${OIDC_CLIENT_SECRET}
    oidcConfig:
      issuerURL: ${OIDC_ISSUER_URL}
      emailClaim: email
      audienceClaims: [aud]
upstreamConfig:
  proxyRawPath: true # keeps %2F in an id
  upstreams:
    - id: consumer
      path: /
      uri: http://127.0.0.1:9090
      timeout: 1h # a replay or purge answers when it is done
injectRequestHeaders: # these replace the headers that a client sends
  - name: X-Consumer-Token
    values:
      - secretSource: {fromEnv: PROXY_TOKEN}
  - name: X-Forwarded-Email
    values:
      - claimSource: {claim: email}
