//! The server under all HTTP services: HTTPS, login, limits and cross-site protection.
