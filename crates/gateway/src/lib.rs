//! What HTTP services share as clients of a cluster: logins, connections and errors.
