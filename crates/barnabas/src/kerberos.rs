//! Kafka's users name their Kerberos configuration in `KAFKA_OPTS`. The Kerberos library reads only `KRB5_CONFIG`.

/// Sets `KRB5_CONFIG` from `-Djava.security.krb5.conf`, unless it is set. Must be called before any thread starts.
pub fn use_configuration_of_java() {
    let options = std::env::var("KAFKA_OPTS").unwrap_or_default();
    let mut paths =
        options.split_whitespace().filter_map(|word| word.split_once("-Djava.security.krb5.conf="));
    if let Some((_, path)) = paths.next_back()
        && std::env::var_os("KRB5_CONFIG").is_none()
    {
        // SAFETY: no other thread reads the environment yet. The allocator's thread never does.
        unsafe { std::env::set_var("KRB5_CONFIG", path.trim_matches(['"', '\''])) };
    }
}
