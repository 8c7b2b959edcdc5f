//! The ciphers that stores are encrypted with. Most are obsolete, but Java 8 and OpenSSL 1 still write them.

use aws_lc_rs::cipher::{
    AES_128, AES_192, AES_256, DecryptionContext, PaddedBlockDecryptingKey, UnboundCipherKey,
};

use super::contents::Fault;

/// All but RC4 are in CBC mode.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cipher {
    Aes { key_bytes: usize },
    TripleDes,
    Des,
    Rc2 { key_bytes: usize },
    Rc4,
}

impl Cipher {
    pub fn key_bytes(self) -> usize {
        match self {
            Cipher::Aes { key_bytes } | Cipher::Rc2 { key_bytes } => key_bytes,
            Cipher::TripleDes => 24,
            Cipher::Des => 8,
            Cipher::Rc4 => 16,
        }
    }

    pub fn iv_bytes(self) -> usize {
        match self {
            Cipher::Aes { .. } => 16,
            Cipher::TripleDes | Cipher::Des | Cipher::Rc2 { .. } => 8,
            Cipher::Rc4 => 0,
        }
    }

    /// Returns `None` if the padding or a length is wrong.
    pub fn decrypt(self, key: &[u8], iv: &[u8], data: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        let mut data = data.to_vec();
        let length = match self {
            Cipher::Aes { key_bytes } => aes(key_bytes, key, iv, &mut data),
            _ => self.decrypt_legacy(key, iv, &mut data)?,
        };
        Ok(length.map(|length| {
            data.truncate(length);
            data
        }))
    }

    #[cfg(feature = "legacy-key-stores")]
    fn decrypt_legacy(self, key: &[u8], iv: &[u8], data: &mut [u8]) -> Result<Option<usize>, Fault> {
        use cbc::cipher::block_padding::Pkcs7;
        use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit, StreamCipher};

        fn chained<C: BlockCipherDecrypt + KeyInit>(key: &[u8], iv: &[u8], data: &mut [u8]) -> Option<usize> {
            let decryptor = cbc::Decryptor::inner_iv_slice_init(C::new_from_slice(key).ok()?, iv).ok()?;
            decryptor.decrypt_padded::<Pkcs7>(data).ok().map(<[u8]>::len)
        }

        Ok(match self {
            Cipher::Aes { .. } => None,
            Cipher::TripleDes => chained::<des::TdesEde3>(key, iv, data),
            Cipher::Des => chained::<des::Des>(key, iv, data),
            Cipher::Rc2 { .. } => chained::<rc2::Rc2>(key, iv, data),
            Cipher::Rc4 => rc4::Rc4::new_from_slice(key).ok().map(|mut cipher| {
                cipher.apply_keystream(data);
                data.len()
            }),
        })
    }

    #[cfg(not(feature = "legacy-key-stores"))]
    fn decrypt_legacy(self, _: &[u8], _: &[u8], _: &mut [u8]) -> Result<Option<usize>, Fault> {
        let text = "it is encrypted with an obsolete cipher. Export it again with AES, or enable the client's Cargo \
                    feature legacy-key-stores";
        Err(Fault::Other(text.to_owned()))
    }
}

fn aes(key_bytes: usize, key: &[u8], iv: &[u8], data: &mut [u8]) -> Option<usize> {
    let algorithm = match key_bytes {
        16 => &AES_128,
        24 => &AES_192,
        _ => &AES_256,
    };
    let key = PaddedBlockDecryptingKey::cbc_pkcs7(UnboundCipherKey::new(algorithm, key).ok()?).ok()?;
    let context = DecryptionContext::Iv128(iv.try_into().ok()?);
    key.decrypt(data, context).ok().map(|plain| plain.len())
}
