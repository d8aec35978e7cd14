package rest

func (a *API) addBulk() {}
